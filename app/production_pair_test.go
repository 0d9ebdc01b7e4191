package app

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/doctor"
	"github.com/iggykafka/gateway/internal/test/porttest"
)

// pairMachine runs deploy/production/pair.yaml. Its directory takes the place of /var/lib/kafka-gateway.
type pairMachine struct {
	shippedGateway
	directory string
	stop      func()
}

// operator runs the commands of docs/tasks/replica.md and fail-over.md as they are written.
type operator struct {
	site
	machines  map[string]*pairMachine // by host name
	variables map[string]string
}

func newOperator(t *testing.T) *operator {
	o := &operator{newSite(t), map[string]*pairMachine{}, map[string]string{}}
	for _, host := range []string{"kafka-1.example.com", "kafka-2.example.com"} {
		address := porttest.Address(t)
		flags := []string{"--config=" + o.path(host+".yaml"), "--listen=" + address, "--admin.listen=" + porttest.Address(t)}
		o.machines[host] = &pairMachine{shippedGateway{o.site, address, flags}, t.TempDir(), nil}
		o.configure(host, `""`)
	}
	return o
}

// configure changes the paths of the shipped file, and the two keys in which the machines differ.
func (o *operator) configure(host, source string) {
	m := o.machines[host]
	o.write(host+".yaml", strings.NewReplacer("/etc/kafka-gateway", o.dir, "/var/lib/kafka-gateway", m.directory,
		"advertise: kafka-1.example.com", "advertise: "+m.address, `source: ""`, "source: "+source).Replace(deployFile(o.t, "production/pair.yaml")))
}

func (o *operator) machine(variable string) *pairMachine { return o.machines[o.variables[variable]] }

// section returns the text below a heading of the two pages.
func (o *operator) section(heading string) string {
	_, section, found := strings.Cut(manualPage(o.t, "tasks/replica.md")+manualPage(o.t, "tasks/fail-over.md"), "# "+heading+"\n")
	require.True(o.t, found, heading)
	section, _, _ = strings.Cut(section, "\n#")
	return section
}

// follow runs the commands below a heading, and returns what they have printed.
func (o *operator) follow(heading string) (output string) { return o.followSteps(o.section(heading)) }

// followSteps runs the commands of numbered steps. Their sample output is indented less.
func (o *operator) followSteps(steps string) (output string) {
	commands := regexp.MustCompile(`(?m)^ {4,}(\S.*)`).FindAllStringSubmatch(steps, -1)
	require.NotEmpty(o.t, commands, steps)
	for _, command := range commands {
		o.t.Log(command[1])
		output += o.execute(command[1])
	}
	return output
}

func (o *operator) expand(text string) string {
	text = os.Expand(text, func(name string) string { return o.variables[name] })
	for host, m := range o.machines {
		text = strings.ReplaceAll(text, host+":9093", m.address)
	}
	return regexp.MustCompile(` (ca\.crt|admin\.password|lost)\b`).ReplaceAllString(strings.ReplaceAll(text, "'", ""), " "+o.dir+"/$1")
}

// execute stands in for the shell.
func (o *operator) execute(line string) (output string) {
	if regexp.MustCompile(`^\w+=`).MatchString(line) {
		for assignment := range strings.FieldsSeq(line) {
			name, value, _ := strings.Cut(assignment, "=")
			o.variables[name] = o.expand(value)
		}
		return ""
	}
	line, comment, _ := strings.Cut(o.expand(line), "   # ")
	if remote, is := strings.CutPrefix(line, "ssh -t "); is {
		host, command, _ := strings.Cut(remote, " ")
		o.onMachine(host, command, comment)
		return ""
	}
	var input string
	if echo, rest, piped := strings.Cut(line, " | "); piped {
		input, line = strings.TrimPrefix(echo, "echo ")+"\n", rest
	} else if rest, file, redirected := strings.Cut(line, " < "); redirected {
		content, err := os.ReadFile(file)
		require.NoError(o.t, err)
		input, line = string(content), rest
	}
	args := strings.Fields(line)
	require.Equal(o.t, "kafka-gateway", args[0])
	attempt := func(t require.TestingT) {
		got := o.run(input, args[1:]...)
		require.Equal(t, exitOK, got.code, "%s\n%s%s", line, got.out, got.err)
		output = got.out
	}
	if comment == "repeat until it passes" {
		require.EventuallyWithT(o.t, func(t *assert.CollectT) { attempt(t) }, 3*time.Minute, 500*time.Millisecond)
	} else {
		attempt(o.t)
	}
	return output
}

func (o *operator) onMachine(host, command, comment string) {
	switch m := o.machines[host]; command {
	case "sudo systemctl stop kafka-gateway":
		m.stop()
	case "sudo systemctl start kafka-gateway":
		m.stop = m.start()
	case "sudo rm -rf /var/lib/kafka-gateway/data":
		require.DirExists(o.t, m.directory+"/data")
		require.NoError(o.t, os.RemoveAll(m.directory+"/data"))
	case "sudoedit /etc/kafka-gateway/config.yaml":
		o.configure(host, strings.TrimPrefix(comment, "set replica.source to "))
	default:
		o.t.Fatalf("the test cannot run %q", command)
	}
}

// requireRedundant requires that the application has the same records on both machines, and that doctor finds nothing to repair.
func (o *operator) requireRedundant(values ...string) {
	for _, m := range []*pairMachine{o.machine("primary"), o.machine("replica")} {
		require.EventuallyWithT(o.t, func(t *assert.CollectT) {
			got := m.as("alice", "", "consume orders -o :end -f %v\\n")
			require.ElementsMatch(t, values, strings.Fields(got.out), got.err)
			_, report := m.checkProduction(m.flags...) // without credentials, as the checklist says
			for _, f := range report {
				require.False(t, f.Check == "replica" && (f.Status == doctor.Warn || f.Status == doctor.Fail), f.Text)
			}
			require.Equal(t, m == o.machine("replica"), slices.ContainsFunc(report, func(f doctor.Finding) bool { return f.Check == "replica" && f.Status == doctor.OK }))
			// A drill ends the replica's run a moment later, and the next run's lag is unknown until it has checked for truncation.
			m.passesChecklist(t)
		}, 3*time.Minute, 500*time.Millisecond)
	}
}

func TestProductionWithAReplica(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	first, second := o.machines["kafka-1.example.com"], o.machines["kafka-2.example.com"]
	o.configure("kafka-2.example.com", first.address)
	second.stop, first.stop = second.start(), first.start()
	_, afterTheStart, _ := strings.Cut(o.section("Set up a replica"), "sudo systemctl restart kafka-gateway\n")
	o.followSteps(afterTheStart)
	first.serveAlice()
	first.must("admin", "", "acls create --allow-principal alice --operation read --group billing")
	o.requireRedundant("hello")
	for range 2 {
		require.Regexp(t, "(?s)before.*after", o.follow("Run a drill"))
	}
	o.requireRedundant("hello")

	second.stop()
	first.must("alice", "late\n", "produce orders")
	first.stop()
	second.stop = second.start()
	got := o.run("", "doctor", "--profile", o.variables["replica"])
	require.Equal(t, exitFailed, got.code)
	require.Regexp(t, `(?s)mirrors, which refuse producers: orders.*FAIL +replica`, got.out)
	require.Regexp(t, `orders +1\n`, o.follow("After a disaster"))
	second.must("alice", "second\n", "produce orders")
	o.follow("Regain redundancy")
	require.Same(t, first, o.machine("replica"))
	o.requireRedundant("hello", "late", "second")

	second.must("alice", "last\n", "produce orders")
	second.must("alice", "", "consume orders --group billing --num 4")
	require.Contains(t, o.follow("Switch as planned"), "It is safe to switch all clients.")
	first.must("alice", "third\n", "produce orders")
	require.Equal(t, "third\n", first.as("alice", "", "consume orders --group billing --num 1 -f %v\\n").out)
	o.follow("Regain redundancy")
	first.stop() // its configuration names the other machine too
	first.stop = first.start()
	o.requireRedundant("hello", "late", "second", "last", "third")
}
