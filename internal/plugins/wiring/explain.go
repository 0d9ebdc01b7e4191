package wiring

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.uber.org/dig"
)

// function is a constructor, decorator or invoked function, as fx reports it.
type function struct {
	name      string // "main.init.func1()", possibly inside an annotation
	module    string // empty at the top level
	outputs   []string
	decorates bool
}

// owner names the plugin or module of f, or f itself if it has none.
func (f function) owner() string {
	if name, ok := strings.CutPrefix(f.module, pluginPrefix); ok {
		return fmt.Sprintf("plugin %q", name)
	}
	if f.module == "" {
		return f.name
	}
	return fmt.Sprintf("module %q", f.module)
}

// graph is what is known of an application that may have failed to build.
type graph struct {
	functions []function
	// failed is the first function that fx refused, or a plugin's constructor that
	// returned an error.
	failed *function
}

func (g *graph) add(f function, err error) {
	g.functions = append(g.functions, f)
	if err != nil && g.failed == nil {
		g.failed = &f
	}
}

// owners returns the owners of the functions that match, each once.
func (g *graph) owners(match func(function) bool) (owners []string) {
	for _, f := range g.functions {
		if match(f) && !slices.Contains(owners, f.owner()) {
			owners = append(owners, f.owner())
		}
	}
	return owners
}

var (
	// mention matches a function in dig's errors: "main".init.func1 (main.go:12).
	mention   = regexp.MustCompile(`"([^"\s]+)"\.(\S+) \([^)]*\)`)
	decorated = regexp.MustCompile(`(\S+) already decorated`)
)

// ownersOf returns the plugins and modules that use a mentioned function.
func (g *graph) ownersOf(mentioned string) []string {
	parts := mention.FindStringSubmatch(mentioned)
	name := regexp.MustCompile(`(^|[ (])` + regexp.QuoteMeta(parts[1]+"."+parts[2]+"()"))
	return g.owners(func(f function) bool { return f.module != "" && name.MatchString(f.name) })
}

// withOwners adds its plugin or module to each function that text mentions.
func (g *graph) withOwners(text string) string {
	return mention.ReplaceAllStringFunc(text, func(mentioned string) string {
		if owners := g.ownersOf(mentioned); len(owners) > 0 {
			return mentioned + " in " + strings.Join(owners, " and ")
		}
		return mentioned
	})
}

// Cause removes fx's path through the graph from an error of a lifecycle hook.
func Cause(err error) error { return new(graph).explain(err) }

// explain returns the error of a constructor without fx's path to it, or describes an
// error of the graph itself in one line.
func (g *graph) explain(err error) error {
	root := dig.RootCause(err)
	switch {
	case errors.As(root, new(dig.Error)):
		return errors.New("the modules do not fit together: " + g.describe(err, root))
	case g.failed != nil:
		if text, _, hasStack := strings.Cut(root.Error(), " from:\n"); hasStack {
			root = errors.New(text)
		}
		return fmt.Errorf("%s: %w", g.failed.owner(), root)
	}
	if c, ok := errors.AsType[clash](root); ok {
		for _, group := range c.groups {
			root = g.withContributors(root, group)
		}
	}
	return root
}

// withContributors adds a line to err that names who contributes to a group, if anybody does.
func (g *graph) withContributors(err error, group Group) error {
	inGroup := func(output string) bool { return strings.Contains(output, `"`+group.Name+`"`) }
	owners := g.owners(func(f function) bool {
		return (group.AllModules || strings.HasPrefix(f.module, pluginPrefix)) && slices.ContainsFunc(f.outputs, inGroup)
	})
	if len(owners) == 0 {
		return err
	}
	line := group.What + " come from " + strings.Join(owners, " and ")
	if group.Advice != "" {
		line += "; " + group.Advice
	}
	return fmt.Errorf("%w\n  %s", err, line)
}

// describe puts an error of the graph itself into one line, with advice for the common mistakes. root is the root
// cause of err. dig has no types for most of these errors, so they are recognized by their text.
func (g *graph) describe(err, root error) string {
	text := oneLine(err)
	if _, reason, found := strings.Cut(text, "Failed: "); found {
		text = reason
	}
	twice := decorated.FindStringSubmatch(text)
	switch {
	case dig.IsCycleDetected(err):
		return g.describeCycle(oneLine(root))
	case strings.HasPrefix(root.Error(), "missing type: coordinator.Ledger"):
		return oneLine(root) + g.neededBy(text) + "; add gateway.Ledger()"
	case strings.HasPrefix(root.Error(), "missing type"):
		return oneLine(root) + g.neededBy(text) + "; add a module that provides it"
	case g.failed == nil:
	case strings.Contains(text, "wiring.pluginName"):
		return g.failed.owner() + " is listed twice, or two plugins have that name"
	case strings.Contains(text, "cannot provide coordinator.Coordinator "):
		return g.withOwners(text) + "; a gateway has one coordinator, so list its parts without gateway.Coordinator(), or use gatewaytest.Coordinator in a test"
	case strings.Contains(text, "cannot provide coordinator.Ledger "):
		return g.withOwners(text) + "; a gateway has one ledger, and gateway.Plugins() and gateway.Coordinator() include it"
	case twice != nil:
		owners := g.owners(func(f function) bool { return f.decorates && slices.Contains(f.outputs, twice[1]) })
		return fmt.Sprintf("%s is decorated by both %s and %s; fx.Decorate does not stack, but the decorators of package plugin do",
			twice[1], strings.Join(owners, " and "), g.failed.owner())
	case !strings.Contains(g.withOwners(text), g.failed.owner()):
		return g.failed.owner() + ": " + g.withOwners(text)
	}
	return g.withOwners(text)
}

// describeCycle lists the owners of the functions in a cycle, if they are known.
func (g *graph) describeCycle(text string) string {
	var through []string
	for _, mentioned := range mention.FindAllString(text, -1) {
		// A function that several plugins share does not tell which of them is involved.
		if owners := g.ownersOf(mentioned); len(owners) == 1 && !slices.Contains(through, owners[0]) {
			through = append(through, owners[0])
		}
	}
	if len(through) < 2 {
		return g.withOwners(text)
	}
	slices.Sort(through)
	return "dependency cycle between " + strings.Join(through, " and ")
}

// neededBy names the function that lacks a dependency, which is the last one in text.
// It returns "" for the gateway's own functions, where the type says enough.
func (g *graph) neededBy(text string) string {
	mentions := mention.FindAllString(text, -1)
	if len(mentions) == 0 {
		return ""
	}
	last := g.withOwners(mentions[len(mentions)-1])
	builtIn := strings.HasPrefix(last, `"github.com/iggykafka/gateway`) || strings.HasPrefix(last, `"reflect"`)
	if builtIn && !strings.Contains(last, " in "+pluginPrefix) {
		return ""
	}
	return ", needed by " + last
}

func oneLine(err error) string { return strings.Join(strings.Fields(err.Error()), " ") }
