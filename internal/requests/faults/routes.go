package faults

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/internal/program/httpserver"
)

// Path is where the admin listener serves the rules.
const Path = "/debug/faults"

// maxRuleBytes limits the JSON of a rule.
const maxRuleBytes = 64 << 10

// api serves the rules as JSON. Its errors are plain text.
type api struct{ rules *Rules }

func (a api) routes() []admin.Route {
	route := func(pattern string, h http.HandlerFunc) admin.Route {
		return admin.Route{Pattern: pattern, Handler: httpserver.Action{Handler: h}, Audience: admin.Operators}
	}
	return []admin.Route{
		route("POST "+Path, a.add),
		route("GET "+Path, a.list),
		route("DELETE "+Path, a.clearAll),
		route("GET "+Path+"/{id}", a.withRule(func(*AcceptedRule) {})),
		route("DELETE "+Path+"/{id}", a.withRule(func(rule *AcceptedRule) { a.rules.Clear(rule) })),
	}
}

func (a api) add(w http.ResponseWriter, r *http.Request) {
	rule, err := readRule(http.MaxBytesReader(w, r.Body, maxRuleBytes))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	added, err := a.rules.Add(rule)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	respond(w, http.StatusCreated, added.Status())
}

func (a api) list(w http.ResponseWriter, _ *http.Request) {
	respond(w, http.StatusOK, statusOf(a.rules.All()))
}

func (a api) clearAll(w http.ResponseWriter, _ *http.Request) {
	all := a.rules.All()
	a.rules.Clear(all...)
	respond(w, http.StatusOK, statusOf(all))
}

// withRule passes the rule that the path names to do, and responds with its status.
func (a api) withRule(do func(*AcceptedRule)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		for _, rule := range a.rules.All() {
			if strconv.Itoa(rule.id) == r.PathValue("id") {
				do(rule)
				respond(w, http.StatusOK, rule.Status())
				return
			}
		}
		http.Error(w, fmt.Sprintf("there is no fault rule %q", r.PathValue("id")), http.StatusNotFound)
	}
}

// readRule refuses unknown fields, because a rule with a misspelled one would select too much.
func readRule(body io.Reader) (rule Rule, err error) {
	decoder := json.NewDecoder(body)
	decoder.DisallowUnknownFields()
	err = decoder.Decode(&rule)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok { // its text names Go's types
		err = fmt.Errorf("%s must not be a JSON %s", cmp.Or(wrong.Field, "it"), wrong.Value)
	}
	if err != nil {
		return rule, fmt.Errorf(`the body is not a rule such as {"api": "Fetch", "delay": "2s", "error": "NOT_LEADER_OR_FOLLOWER", "times": 1}: %w`, err)
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return rule, errors.New("the body has more than one rule; add each with its own request")
	}
	return rule, nil
}

func statusOf(rules []*AcceptedRule) []Status {
	all := make([]Status, len(rules))
	for i, rule := range rules {
		all[i] = rule.Status()
	}
	return all
}

func respond[T Status | []Status](w http.ResponseWriter, status int, body T) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // the client has disconnected
}
