package cli

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/iggykafka/gateway/app/internal/command"
	"github.com/iggykafka/gateway/internal/requests/faults"
)

// faultCommands returns the "faults" command. Its subcommands are clients of the admin listener.
func faultCommands(o *options) *cobra.Command {
	var admin faultClient
	c := family("faults", "Fail, delay or disconnect requests in a test", faultsAdd(o, &admin), faultsList(o, &admin), faultsClear(o, &admin))
	c.Long = c.Short + ".\nThe gateway must run with --faults."
	c.Example = "  kafka-gateway faults add Produce --topic orders --error NOT_ENOUGH_REPLICAS --times 2\n" +
		"  kafka-gateway faults list\n" +
		"  kafka-gateway faults clear"
	flags := c.PersistentFlags()
	flags.StringVar(&admin.url, "admin", "http://127.0.0.1:9644", "`URL` of the gateway's admin listener")
	flags.StringVar(&admin.user, "user", "", "user `name` for admin.basic_auth; requires --password-file")
	flags.StringVar(&admin.passwordFile, "password-file", "", "`file` that contains only the password")
	flags.StringVar(&admin.ca, "ca", "", "PEM or JKS `file` with the CA certificates to trust instead of the system's")
	flags.BoolVar(&o.json, "json", false, "print JSON")
	return c
}

func faultsAdd(o *options, admin *faultClient) *cobra.Command {
	var rule faults.Rule
	var partition int32
	c := &cobra.Command{Use: "add API", Short: "Add a rule for the requests of an API, or of all with '*'", Args: requireOneName("Kafka API"),
		Example: "  kafka-gateway faults add OffsetCommit --group billing --error NOT_COORDINATOR\n" +
			"  kafka-gateway faults add Produce --close --after --skip 2 --times 1\n" +
			"  kafka-gateway faults add Fetch --topic orders --partition 0 --delay 2s\n" +
			"  kafka-gateway faults add '*' --close",
		RunE: o.runLocally(func(c *cobra.Command, args []string) (result, error) {
			rule.API = args[0]
			if c.Flags().Changed("partition") {
				rule.Partition = &partition
			}
			return askFaults[faultStatus](c.Context(), admin, http.MethodPost, "", &rule)
		})}
	flags := c.Flags()
	flags.StringVar(&rule.Topic, "topic", "", "select only this topic")
	flags.Int32Var(&partition, "partition", 0, "select only the partition of --topic with this `number` (default: all)")
	flags.StringVar(&rule.Group, "group", "", "select only the requests for this group")
	flags.StringVar(&rule.ClientID, "client-id", "", "select only the requests with this client ID")
	flags.IntVar(&rule.Skip, "skip", 0, "let this many selected requests pass first")
	flags.IntVar(&rule.Times, "times", 0, "fire this many times (default: until the rule is cleared)")
	flags.StringVar(&rule.Error, "error", "", "return the Kafka error of this `name`, and do not apply the request")
	flags.DurationVar((*time.Duration)(&rule.Delay), "delay", 0, "hold the request up for this long")
	flags.BoolVar(&rule.Close, "close", false, "close the connection without a response")
	flags.BoolVar(&rule.After, "after", false, "apply the request first, so that only its response is delayed, lost or, for Produce, an error")
	return c
}

func faultsList(o *options, admin *faultClient) *cobra.Command {
	return &cobra.Command{Use: "list", Short: "List the rules, and how often each has fired", Args: command.NoArgs,
		Example: "  kafka-gateway faults list --json",
		RunE: o.runLocally(func(c *cobra.Command, _ []string) (result, error) {
			return askFaults[faultList](c.Context(), admin, http.MethodGet, "", nil)
		})}
}

func faultsClear(o *options, admin *faultClient) *cobra.Command {
	return &cobra.Command{Use: "clear [ID]", Short: "Remove one rule or all, and list what was removed",
		Args:    func(c *cobra.Command, args []string) error { return command.NoArgs(c, args[min(len(args), 1):]) },
		Example: "  kafka-gateway faults clear\n  kafka-gateway faults clear 2",
		RunE: o.runLocally(func(c *cobra.Command, args []string) (result, error) {
			if len(args) == 0 {
				return askFaults[faultList](c.Context(), admin, http.MethodDelete, "", nil)
			}
			id, err := strconv.Atoi(args[0])
			if err != nil {
				return nil, UsageError{fmt.Errorf("%q is not the ID of a rule", args[0])}
			}
			return askFaults[faultStatus](c.Context(), admin, http.MethodDelete, "/"+strconv.Itoa(id), nil)
		})}
}

type (
	faultStatus faults.Status
	faultList   []faultStatus
)

func (s faultStatus) table(t *table) { faultList{s}.table(t) }

func (l faultList) table(t *table) {
	t.row("ID", "API", "TOPIC", "GROUP", "CLIENT ID", "ACTION", "SKIP", "FIRED")
	for _, s := range l {
		fired := strconv.Itoa(s.Fired)
		if s.Times > 0 {
			fired += " of " + strconv.Itoa(s.Times)
		}
		topic := s.Topic
		if s.Partition != nil {
			topic += fmt.Sprintf("[%d]", *s.Partition)
		}
		t.row(s.ID, s.API, topic, s.Group, s.ClientID, s.action(), s.Skip, fired)
	}
}

// action lists what a rule does, in order.
func (s faultStatus) action() string {
	var steps []string
	if s.After {
		steps = append(steps, "apply")
	}
	if s.Delay > 0 {
		steps = append(steps, "delay "+time.Duration(s.Delay).String())
	}
	if s.Error != "" {
		steps = append(steps, s.Error)
	}
	if s.Close {
		steps = append(steps, "close")
	}
	return strings.Join(steps, ", ")
}

const (
	faultsTimeout     = 30 * time.Second
	maxFaultsResponse = 16 << 20
)

// faultClient holds the flags that say how to reach the admin listener.
type faultClient struct{ url, user, passwordFile, ca string }

// askFaults sends a request to the route of the rules, and decodes the response. rule may be nil.
func askFaults[T result](ctx context.Context, admin *faultClient, method, path string, rule *faults.Rule) (result, error) {
	ctx, cancel := context.WithTimeout(ctx, faultsTimeout)
	defer cancel()
	req, err := admin.newRequest(ctx, method, path, rule)
	if err != nil {
		return nil, UsageError{err}
	}
	transport, err := admin.transport()
	if err != nil {
		return nil, UsageError{fmt.Errorf("--ca: %w", err)}
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return nil, fmt.Errorf("cannot reach the admin listener at %s (--admin): %w", admin.url, err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxFaultsResponse))
	var decoded T
	switch text := strings.TrimSpace(string(body)); {
	case err != nil:
		return nil, err
	case resp.StatusCode == http.StatusMethodNotAllowed, resp.StatusCode == http.StatusNotFound && path == "":
		return nil, fmt.Errorf("fault injection is off at %s; start the gateway with --faults", admin.url)
	case resp.StatusCode >= http.StatusMultipleChoices:
		return nil, fmt.Errorf("%s: %.500s", resp.Status, text)
	case json.Unmarshal(body, &decoded) != nil:
		return nil, fmt.Errorf("%s is not a gateway's admin listener; check --admin", admin.url)
	}
	return decoded, nil
}

func (f *faultClient) newRequest(ctx context.Context, method, path string, rule *faults.Rule) (*http.Request, error) {
	base, err := url.Parse(f.url)
	if err != nil || base.Scheme != "http" && base.Scheme != "https" || base.Host == "" || base.User != nil {
		return nil, errors.New("--admin must be a URL without credentials, such as http://127.0.0.1:9644")
	}
	if (f.user == "") != (f.passwordFile == "") {
		return nil, errors.New("--user and --password-file need each other")
	}
	var body []byte
	if rule != nil {
		body, _ = json.Marshal(rule) // no field can fail
	}
	target := base.JoinPath(faults.Path + path) // #nosec G125 -- path is empty, or a slash and a number
	req, err := http.NewRequestWithContext(ctx, method, target.String(), bytes.NewReader(body))
	if err != nil || f.user == "" {
		return req, err
	}
	password, _, err := readSecretFile("--password-file", f.passwordFile)
	req.SetBasicAuth(f.user, password)
	return req, err
}

// transport uses no proxy, and follows no redirect.
func (f *faultClient) transport() (*http.Transport, error) {
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12}}
	if f.ca == "" {
		return transport, nil
	}
	content, err := readFile(f.ca)
	if err == nil {
		transport.TLSClientConfig.RootCAs, err = certPool(content)
	}
	return transport, err
}
