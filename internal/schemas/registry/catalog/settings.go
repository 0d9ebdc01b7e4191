package catalog

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/schemas"
)

// setting is the config or the mode of a subject. The empty subject stands for the registry.
type setting struct {
	kind, subject string
	fields        Fields
	// keys are those of the records that have stored it. A key is JSON, which registries may print in different ways.
	// Compaction compares bytes, so a deletion needs a tombstone for each.
	keys []string
}

// Fields is a config or a mode as a JSON object. It keeps what other registries have stored.
type Fields map[string]json.RawMessage

// Text returns a field that is a string, or "".
func (f Fields) Text(name string) (text string) {
	_ = json.Unmarshal(f[name], &text)
	return text
}

// The fields that this registry acts on.
const (
	LevelField = "compatibilityLevel"
	ModeField  = "mode"
)

const (
	defaultLevel = "BACKWARD"

	readWrite        = "READWRITE"
	readOnly         = "READONLY"
	readOnlyOverride = "READONLY_OVERRIDE" // for the registry, it overrides the modes of subjects
	importing        = "IMPORT"

	// maxSettings limits the configs and modes together.
	maxSettings = 2 * maxVersions
)

var (
	levels = []string{"NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE"}
	modes  = []string{readWrite, readOnly, readOnlyOverride, importing}
)

// unsupported returns a feature that a config uses and this registry lacks, or "".
func (f Fields) unsupported() string {
	for _, u := range schemas.UnsupportedConfigs {
		if schemas.IsSet(f[u.Field]) {
			return u.Feature
		}
	}
	return ""
}

func (c *Catalog) setting(kind, subject string) (setting, bool) {
	return c.settings.Get(setting{kind: kind, subject: subject})
}

func (c *Catalog) applySetting(s setting, r Record) error {
	if len(r.Value) == 0 {
		c.settings.Delete(s)
		return nil
	}
	if err := json.Unmarshal(r.Value, &s.fields); err != nil {
		return err
	}
	delete(s.fields, "subject") // it repeats the key
	old, _ := c.settings.Get(s)
	s.keys = withKey(old.keys, r.Key)
	c.settings.ReplaceOrInsert(s)
	return nil
}

// store returns the record that sets a config or a mode.
func (c *Catalog) store(kind, subject string, fields Fields) ([]Record, error) {
	if _, exists := c.setting(kind, subject); !exists && c.settings.Len() >= maxSettings {
		return nil, Errorf(NotPermitted, "The registry has its limit of %d configs and modes.", maxSettings)
	}
	k := key{Type: kind}
	if subject != "" {
		k.Subject = &subject
	}
	return []Record{{encode(k), encode(fields)}}, nil
}

// effective returns a field of a subject's config or mode. If the subject lacks it, it returns that of the registry.
func (c *Catalog) effective(kind, subject, field string) string {
	own, _ := c.setting(kind, subject)
	global, _ := c.setting(kind, "")
	return cmp.Or(own.fields.Text(field), global.fields.Text(field))
}

// Level returns the compatibility level that applies to a subject.
func (c *Catalog) Level(subject string) string {
	return cmp.Or(c.effective(configKey, subject, LevelField), defaultLevel)
}

func (c *Catalog) mode(subject string) string {
	if c.effective(modeKey, "", ModeField) == readOnlyOverride {
		return readOnlyOverride
	}
	return cmp.Or(c.effective(modeKey, subject, ModeField), readWrite)
}

func (c *Catalog) checkWritable(subject string) error {
	if mode := c.mode(subject); mode != readWrite && mode != importing {
		return Errorf(NotPermitted, "%s is in read-only mode.", describe(subject))
	}
	return nil
}

func describe(subject string) string {
	if subject == "" {
		return "The registry"
	}
	return "Subject '" + subject + "'"
}

// Config returns the config of a subject, or of the registry for "". With inherit, a subject
// without one has the registry's.
func (c *Catalog) Config(subject string, inherit bool) (Fields, error) {
	s, ok := c.setting(configKey, subject)
	if !ok && subject != "" && !inherit {
		return nil, Errorf(NoConfig, "Subject '%s' does not have subject-level compatibility configured.", subject)
	}
	if !ok {
		s, _ = c.setting(configKey, "")
	}
	fields := Fields{}
	maps.Copy(fields, s.fields)
	fields[LevelField] = encode(c.Level(subject))
	return fields, nil
}

// SetConfig changes the fields of a config that a request has. It ignores unknown fields and null values. There are
// three kinds of field:
//
//   - A field of a feature that this registry lacks cannot be set. An empty value removes what another registry has stored.
//   - compatibility must be a valid level, so an empty one is an error.
//   - normalize is stored if it is true or false.
func (c *Catalog) SetConfig(subject string, request Fields) ([]Record, error) {
	if feature := request.unsupported(); feature != "" {
		return nil, Unsupported(feature)
	}
	old, _ := c.setting(configKey, subject)
	fields := Fields{}
	maps.Copy(fields, old.fields)
	for _, u := range schemas.UnsupportedConfigs {
		if value, ok := request[u.Field]; ok && string(value) != "null" {
			delete(fields, u.Field)
		}
	}
	if value, ok := request["compatibility"]; ok && string(value) != "null" {
		level := strings.ToUpper(request.Text("compatibility"))
		if !slices.Contains(levels, level) {
			return nil, Errorf(InvalidLevel, "Invalid compatibility level. Valid values are %s.", strings.Join(levels, ", "))
		}
		fields[LevelField] = encode(level)
	}
	// The field normalize is stored but has no effect, because schemas are always compared in their parsed form.
	if value := string(request["normalize"]); value == "true" || value == "false" {
		fields["normalize"] = request["normalize"]
	}
	// If there was no config and the request sets nothing, store none. The subject then goes on inheriting its level.
	if err := c.checkWritable(subject); err != nil || len(fields)+len(old.fields) == 0 {
		return nil, err
	}
	if fields[LevelField] == nil { // Karapace needs one
		fields[LevelField] = encode(c.Level(subject))
	}
	return c.store(configKey, subject, fields)
}

// DeleteConfig deletes a config, and returns it.
func (c *Catalog) DeleteConfig(subject string) (Fields, []Record, error) {
	if err := c.checkWritable(subject); err != nil {
		return nil, nil, err
	}
	fields, err := c.Config(subject, false)
	if err != nil {
		return nil, nil, Errorf(SubjectNotFound, "Subject '%s' has no config.", subject)
	}
	s, _ := c.setting(configKey, subject)
	return fields, tombstones(s.keys), nil
}

// Mode is Config for a mode.
func (c *Catalog) Mode(subject string, inherit bool) (Fields, error) {
	if _, ok := c.setting(modeKey, subject); !ok && subject != "" && !inherit {
		return nil, Errorf(NoMode, "Subject '%s' does not have subject-level mode configured.", subject)
	}
	return Fields{ModeField: encode(c.mode(subject))}, nil
}

// SetMode sets a mode. Without force, an import can begin only where there are no schemas.
func (c *Catalog) SetMode(subject, mode string, force bool) ([]Record, error) {
	if !slices.Contains(modes, mode) {
		return nil, Errorf(InvalidMode, "Invalid mode. Valid values are %s.", strings.Join(modes, ", "))
	}
	if mode == importing && !force && c.mode(subject) != importing {
		for v := range c.All(subject) {
			if !v.Deleted && (subject == "" || v.Subject == subject) {
				return nil, Errorf(NotPermitted, "Cannot import since found existing subjects. Add force=true to import anyway.")
			}
		}
	}
	return c.store(modeKey, subject, Fields{ModeField: encode(mode)})
}

// DeleteMode deletes a mode, and returns it.
func (c *Catalog) DeleteMode(subject string) (Fields, []Record, error) {
	fields, err := c.Mode(subject, false)
	if err != nil {
		return nil, nil, Errorf(SubjectNotFound, "Subject '%s' has no mode.", subject)
	}
	s, _ := c.setting(modeKey, subject)
	return fields, tombstones(s.keys), nil
}
