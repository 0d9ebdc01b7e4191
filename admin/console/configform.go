package console

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/util/parse"
)

// This file has the config fields of the forms that create and edit a topic. Each config has two fields: set.NAME is
// the value that the user edits, and was.NAME is the value that the form first showed.

type configChange = kmsg.IncrementalAlterConfigsRequestResourceConfig

// editableConfigs returns the configs that a form has fields for.
func editableConfigs(catalog *topicconfig.Catalog, t backend.Topic) topicConfigs {
	isMirrorSource := func(row configRow) bool { return row.Name == topicconfig.MirrorSource } // clearing it would promote the mirror
	configs := configsOf(catalog, t)
	configs.Effective = slices.DeleteFunc(configs.Effective, isMirrorSource)
	configs.Inert = slices.DeleteFunc(configs.Inert, isMirrorSource)
	defaults := map[string]string{}
	for _, e := range catalog.Entries(nil) {
		defaults[e.Name] = e.Value
	}
	for _, rows := range [][]configRow{configs.Effective, configs.Inert} {
		for i, row := range rows {
			rows[i].IfEmpty = row.ifEmpty(defaults[row.Name])
		}
	}
	return configs
}

// ifEmpty returns the value that the config has after a form with an empty field for it is saved.
func (row configRow) ifEmpty(defaultValue string) string {
	if row.Own && row.Value == "" { // the field was empty before, so nothing changes
		return "empty list"
	}
	if row.Own {
		row.Value = defaultValue
	}
	return cmp.Or(row.Readable(), "default")
}

// configTable is one of the two tables of a form, with what was typed.
type configTable struct {
	Rows  []configRow
	Form  url.Values
	Inert bool
}

// Table returns the effective configs or the inert ones.
func (f topicConfigs) Table(typed url.Values, inert bool) configTable {
	if inert {
		return configTable{f.Inert, typed, true}
	}
	return configTable{f.Effective, typed, false}
}

// loadNewTopic lists the configs without their defaults, which the user may not be allowed to see.
func (ta topicActions) loadNewTopic(_ context.Context, _ *http.Request, p *actionPage) error {
	p.Configs = editableConfigs(ta.catalog, backend.Topic{})
	for _, rows := range [][]configRow{p.Configs.Effective, p.Configs.Inert} {
		for i := range rows {
			rows[i].Value = ""
			rows[i].IfEmpty = "default"
		}
	}
	return nil
}

func (ta topicActions) loadConfigs(ctx context.Context, r *http.Request, p *actionPage) error {
	if err := viewer.From(ctx).Require(ctx, kmsg.DescribeConfigs, describeConfigs, viewer.Topic(p.Name)); err != nil {
		return err
	}
	err := ta.loadTopic(ctx, r, p)
	p.Configs = editableConfigs(ta.catalog, p.Topic)
	for _, row := range p.Configs.Effective {
		if row.Own && !p.Submitted {
			p.Form.Set("set."+row.Name, row.Readable())
			p.Form.Set("was."+row.Name, row.Readable())
		}
	}
	return err
}

// changedConfigs returns the fields that differ from what the form has shown, so that a change
// that someone else has made meanwhile is not undone. An empty field deletes the override.
func (p *actionPage) changedConfigs() (changes []configChange, err error) {
	for _, row := range p.Configs.all() {
		switch value := strings.TrimSpace(p.Form.Get("set." + row.Name)); value {
		case p.Form.Get("was." + row.Name):
		case "":
			changes = append(changes, configChange{Name: row.Name, Op: kmsg.IncrementalAlterConfigOpDelete})
		default:
			if strings.EqualFold(value, unlimited) {
				value = row.noLimit()
			} else if value, err = parse.KafkaConfig(row.Name, value); err != nil {
				return nil, fmt.Errorf("%s: %w", row.Name, err)
			}
			changes = append(changes, configChange{Name: row.Name, Op: kmsg.IncrementalAlterConfigOpSet, Value: &value})
		}
	}
	return changes, nil
}
