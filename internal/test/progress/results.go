package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

const module = "github.com/iggykafka/gateway"

var (
	// packageResult matches the line with which go test ends a package.
	packageResult = regexp.MustCompile(`^(ok  |\?   |FAIL)\t(\S+)`)
	failedTest    = regexp.MustCompile(`^--- FAIL: (\S+)`)
)

// results collects the output of go test, which reports its packages in the order of its arguments.
type results struct {
	packages []string // nil if a pattern hides how many there are
	finished int
	failures []string // a line for each package that has failed
	causes   []string // of the package whose output is being read
	output   strings.Builder
}

func newResults(command []string) *results {
	var packages []string
	for _, arg := range command {
		switch {
		case strings.HasSuffix(arg, "..."):
			return &results{}
		case arg == "." || strings.HasPrefix(arg, "./"):
			packages = append(packages, arg)
		}
	}
	return &results{packages: packages}
}

// add takes a line of output. If the line reports that a package has failed, add returns that package.
func (r *results) add(line string) (failed string) {
	result := packageResult.FindStringSubmatch(line)
	switch {
	case result == nil:
		r.addOutput(line)
		return ""
	case result[1] != "FAIL":
		r.finished++
		return ""
	}
	r.finished++
	r.output.WriteString(line + "\n")
	if strings.HasSuffix(line, " failed]\n") {
		r.causes = append(r.causes, "does not compile")
	}
	failed = strings.Replace(result[2], module, ".", 1)
	r.failures = append(r.failures, strings.TrimSpace(failed+"  "+strings.Join(r.causes, ", ")))
	r.causes = nil
	return failed
}

func (r *results) addOutput(line string) {
	if line == "FAIL\n" || strings.HasPrefix(line, "go: downloading ") {
		return
	}
	r.output.WriteString(line)
	if test := failedTest.FindStringSubmatch(line); test != nil {
		r.causes = append(r.causes, test[1])
	}
	if strings.HasPrefix(line, "panic: ") && !slices.Contains(r.causes, "panic") {
		r.causes = append(r.causes, "panic")
	}
}

// status describes a run that has not ended.
func (r *results) status(elapsed time.Duration) string {
	if r.finished >= len(r.packages) {
		return fmt.Sprintf("  %v: %s done", elapsed, count(r.finished))
	}
	return fmt.Sprintf("  %v: %d of %s done, now %s", elapsed, r.finished, count(len(r.packages)), r.packages[r.finished])
}

// summary describes a run that has ended with err.
func (r *results) summary(elapsed time.Duration, err error) string {
	switch {
	case err == nil:
		return fmt.Sprintf("%s  %s passed in %v\n", &r.output, count(r.finished), elapsed)
	case len(r.failures) == 0:
		return fmt.Sprintf("\n%sFAILED: go test stopped after %s: %v\n", &r.output, count(r.finished), err)
	}
	return fmt.Sprintf("\n%sFAILED: %d of %s\n  %s\n", &r.output, len(r.failures), count(r.finished), strings.Join(r.failures, "\n  "))
}

func count(packages int) string {
	if packages == 1 {
		return "1 package"
	}
	return fmt.Sprintf("%d packages", packages)
}
