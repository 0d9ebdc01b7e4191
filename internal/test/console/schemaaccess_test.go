package console

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/pluginconfig"
	"github.com/iggykafka/gateway/internal/schemas"
	"github.com/iggykafka/gateway/plugin/schemaregistry"
)

// teams is a gateway with the built-in registry. Alice may read and write the topic "mine", and no other.
type teams struct {
	withLogin
	registry string
}

func runForTeams(t *testing.T, opts ...gatewaytest.Option) teams {
	var g teams
	g.withLogin = runWithLogin(t, append(opts, acting(), gatewaytest.Registry(&g.registry))...)
	g.allow(t, "alice", kadm.NewACLs().Topics("mine"), kadm.OpRead, kadm.OpWrite)
	return g
}

// registered is a schema's prefix for a value, and its alternative for a header.
type registered struct{ prefix, guid string }

// register adds an Avro record with one field. Unless fieldType is "long", it refers to the subject with that name.
func (g teams) register(t *testing.T, subject, name, field, fieldType string) registered {
	request := map[string]any{"schema": fmt.Sprintf(`{"type":"record","name":%q,"fields":[{"name":%q,"type":%q}]}`, name, field, fieldType)}
	if fieldType != "long" {
		request["references"] = []map[string]any{{"name": fieldType, "subject": fieldType, "version": 1}}
	}
	body, err := json.Marshal(request)
	require.NoError(t, err)
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Post(g.registry+"/subjects/"+subject+"/versions", "application/json", strings.NewReader(string(body)))
	require.NoError(t, err)
	defer response.Body.Close()
	require.Equal(t, http.StatusOK, response.StatusCode)
	var version struct {
		ID   uint32
		GUID uuid.UUID
	}
	require.NoError(t, json.NewDecoder(response.Body).Decode(&version))
	return registered{string(binary.BigEndian.AppendUint32([]byte{0}, version.ID)), "\x01" + string(version.GUID[:])}
}

// settled repeats a request while a schema is late, which one can be on a busy machine.
func settled(request func() string) string {
	for began := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		if body := request(); matches(`(did not respond|no time left|could not be looked up)`, body) == nil || time.Since(began) > time.Minute {
			return body
		}
	}
}

func (g teams) read(t *testing.T, user, path string) string {
	return settled(func() string { return words(g.as(t, user, "/console/"+path, http.StatusOK)) })
}

const payrollNames = "(?i)Severance|final_salary|payroll|Bonus"

func TestRecordsRevealOnlyTheSchemasOfOwnTopics(t *testing.T) {
	t.Parallel()
	g := runForTeams(t)
	money := g.register(t, "Money", "Money", "cents", "long")
	g.register(t, "Price", "Price", "net", "Money")
	own := g.register(t, "mine-value", "Order", "total", "Price")
	key := g.register(t, "mine-key", "Key", "customer", "long")
	bonus := g.register(t, "Bonus", "Bonus", "bonus_rate", "long")
	foreign := g.register(t, "payroll-value", "Severance", "final_salary", "Bonus")
	byGUID := func(s registered) *kgo.Record {
		return &kgo.Record{Value: []byte{2}, Headers: []kgo.RecordHeader{{Key: schemas.ValueHeader, Value: []byte(s.guid)}}}
	}
	visible := []*kgo.Record{kgo.KeyStringRecord(key.prefix+"\x02", own.prefix+"\x02"), kgo.StringRecord(money.prefix + "\x02"), byGUID(own)}
	hidden := []*kgo.Record{
		kgo.StringRecord(foreign.prefix + "\x02"), kgo.StringRecord(foreign.prefix), kgo.KeyStringRecord(foreign.prefix+"\x02", "text"),
		kgo.StringRecord(bonus.prefix + "\x02"), byGUID(foreign), kgo.StringRecord("\x00\x00\x00\x00\x63\x02"),
	}
	g.create(t, "mine", 1, append(visible, hidden...)...)
	record := func(offset int) string { return fmt.Sprintf("name=mine&partition=0&offset=%d", offset) }

	require.Contains(t, g.read(t, "root", "messages?name=mine"), "final_salary", "the schemas are cached from now on")
	for offset, want := range []string{`"customer" : 1`, `"cents" : 1`, `"total" :`} {
		require.Contains(t, g.read(t, "alice", "message?"+record(offset)), want)
	}
	for i := range hidden {
		page := g.read(t, "alice", "message?"+record(len(visible)+i))
		require.Contains(t, page, "others need READ on _schemas", i)
		require.NotRegexp(t, payrollNames, page)
		require.NotRegexp(t, payrollNames, g.read(t, "alice", "produce?source=mine&"+record(len(visible)+i)))
	}
	list := g.read(t, "alice", "messages?name=mine")
	require.Contains(t, list, `"total"`)
	require.NotRegexp(t, payrollNames, list)

	const search = "messages?name=mine&search=final_sal"
	require.Contains(t, g.read(t, "root", search), "Severance")
	require.NotContains(t, g.read(t, "alice", search), "Offset", "a match would confirm the field's name")

	// Her topic may hold dead letters of another one that she uses.
	g.allow(t, "alice", kadm.NewACLs().Topics("payroll"), kadm.OpRead)
	require.Contains(t, g.read(t, "alice", "message?"+record(len(visible))), "final_salary")
}

func TestRejectionsRevealOnlyTheSchemasOfTheTopic(t *testing.T) {
	t.Parallel()
	for strategy, cause := range map[string]string{"record_name": "ends early", "topic_record_name": "mine-Severance"} {
		t.Run(strategy, func(t *testing.T) {
			g := runForTeams(t, pluginconfig.Override(func(s *schemaregistry.Settings) {
				s.Topics, s.SubjectStrategies = []string{"mine"}, []string{"topic_name", strategy}
			}))
			own := g.register(t, "mine-value", "Order", "total", "long")
			foreign := g.register(t, "Severance", "Severance", "final_salary", "long")
			g.create(t, "mine", 1)
			reject := func(user string, s registered) string { // the value ends before its field
				return settled(func() string {
					_, page := g.post(t, "produce?name=mine", "plain=on&value="+url.QueryEscape(s.prefix), by(user))
					return page
				})
			}
			require.Contains(t, reject("root", foreign), cause)
			page := reject("alice", foreign)
			require.Contains(t, page, "without READ on _schemas")
			require.NotContains(t, page, cause)
			require.Contains(t, reject("alice", own), "ends early")
		})
	}
}
