package rest

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/schemas/registry/catalog"
)

// update stores a change, and returns the result that its last attempt has computed.
func update[T any](r *request, change func(*catalog.Catalog) (T, []catalog.Record, error)) (result T, err error) {
	err = r.store.Update(r.ctx, func(c *catalog.Catalog) (records []catalog.Record, err error) {
		result, records, err = change(c)
		return records, err
	})
	return result, err
}

// describe adds a detail to the request's entry in the audit log.
func (r *request) describe(format string, args ...any) {
	r.details = append(r.details, fmt.Sprintf(format, args...))
}

// The catalog compares schemas in two ways. Their content is their text apart from the layout. Their meaning is what
// remains when a client library prints them in its own way, so two schemas that differ only in a comment have the same
// meaning. A look-up compares meanings. A registration compares contents first, but may also get a version that has only
// the same meaning (existing and closestInstead).

// register adds a schema to a subject, unless the subject has it. If the registration is refused, it falls back on a
// look-up.
func (r *request) register() (response, error) {
	r.describe("register")
	posted, c, err := r.posted()
	var v *catalog.Version
	if err == nil { // most requests repeat a registration, and need not wait for other writes
		err = r.parse(c, posted.Schema, func() error {
			v = r.existing(c, posted)
			return nil
		})
	}
	if err != nil {
		return nil, err
	}
	if v != nil {
		r.unchanged = true
		return v, nil
	}
	added, err := r.add(posted)
	refusal, ok := errors.AsType[*catalog.Error](err)
	refused := ok && refusal.Status() < http.StatusInternalServerError
	if refused && !posted.IsImport() {
		return r.closestInstead(c, posted.Schema, refusal)
	}
	return added, err
}

// existing returns the version that a registration gets without a change to the subject, or nil. That version usually
// has the posted content. If it is instead an older version with only the same meaning (superseded), the posted text is
// not stored. That may surprise the user, so it is logged, unless r.spellings remembers the same text for that version.
func (r *request) existing(c *catalog.Catalog, posted catalog.Registration) *catalog.Version {
	v, superseded := c.Registered(r.ctx, r.subject, posted)
	if !superseded {
		return v
	}
	sent := spelling{v.Subject, v.Version, sha256.Sum256([]byte(posted.Text))}
	logged, _ := r.spellings.ContainsOrAdd(sent, struct{}{})
	if !logged {
		r.log.Info("a schema has the meaning of an older version, so it gets that version's ID and its spelling is not kept; "+
			"to make it the latest version, first run \"schemas check\": if that passes, soft-delete the older version and register the schema again; "+
			"if it fails, or the subject is in the mode IMPORT or has metadata or rule sets, "+
			"keep that version, and soft-delete the later ones once no application uses them",
			zap.String("subject", v.Subject), zap.Int("version", v.Version), zap.Int("id", v.ID))
	}
	return v
}

// spelling is one way to write the schema of an older version: a registration of this text has got that version,
// instead of a new one.
type spelling struct {
	subject string
	version int
	text    [sha256.Size]byte
}

// closestInstead answers a refused registration with a version that has the same meaning, or else with the refusal. So
// an application keeps working if its library prints a known schema differently. It is not called after a storage
// failure, because a retry may then store the new version.
func (r *request) closestInstead(c *catalog.Catalog, s catalog.Schema, refusal error) (response, error) {
	v, err := r.closest(c, s, false) // a look-up among the versions that are not deleted
	if err != nil {
		return nil, cmp.Or(r.ctx.Err(), refusal)
	}
	r.unchanged = true
	r.substitutions.Do(func() {
		r.log.Info("a schema cannot be registered, so it gets the ID of a version with the same meaning",
			zap.String("subject", r.subject), zap.Int("version", v.Version), zap.Int("id", v.ID), zap.NamedError("reason", refusal))
	})
	return v, nil
}

// importVersion is register as in the mode IMPORT, but needs no such mode, which would stop serializers.
func (r *request) importVersion() (response, error) {
	r.describe("import")
	if err := r.authorize(toConfigure, ""); err != nil { // imports choose their IDs, which all subjects share
		return nil, err
	}
	posted, _, err := r.posted()
	if err != nil {
		return nil, err
	}
	posted.Import = true
	posted.Deleted = r.flag("deleted")
	return r.add(posted)
}

func (r *request) add(posted catalog.Registration) (response, error) {
	if err := r.authorizeReferences(posted.References); err != nil {
		return nil, err
	}
	var warning string
	v, err := update(r, func(c *catalog.Catalog) (*catalog.Version, []catalog.Record, error) {
		v, records, err := c.Register(r.ctx, r.subject, posted)
		if len(records) > 0 {
			warning = c.Warning(v.Schema)
		}
		return v, records, err
	})
	if err != nil {
		return nil, err
	}
	if warning != "" {
		r.log.Warn("an ambiguous Avro schema has been registered",
			zap.String("subject", v.Subject), zap.Int("version", v.Version), zap.Int("id", v.ID), zap.String("reason", warning))
	}
	r.describe("version=%d id=%d", v.Version, v.ID)
	return v, nil
}

func (r *request) deleteSubject() (response, error) {
	r.describe("delete permanent=%t", r.flag("permanent"))
	versions, err := update(r, func(c *catalog.Catalog) ([]*catalog.Version, []catalog.Record, error) {
		return c.DeleteSubject(r.subject, r.flag("permanent"))
	})
	return numbersOf(versions), err
}

func (r *request) deleteVersion() (response, error) {
	r.describe("delete permanent=%t", r.flag("permanent"))
	number, err := r.version()
	if err != nil {
		return nil, err
	}
	// The first attempt replaces "latest" with a number. Otherwise, a retry after an unknown outcome could delete the
	// version before it too.
	_, err = update(r, func(c *catalog.Catalog) (*catalog.Version, []catalog.Record, error) {
		v, records, err := c.DeleteVersion(r.subject, number, r.flag("permanent"))
		if err == nil {
			number = v.Version
		}
		return v, records, err
	})
	r.describe("version=%d", number)
	return number, err
}

func (r *request) setConfig() (response, error) {
	var fields catalog.Fields
	if err := r.decode(&fields); err != nil {
		return nil, err
	}
	r.describe("compatibility=%.100s", fields.Text("compatibility"))
	return update(r, func(c *catalog.Catalog) (map[string]response, []catalog.Record, error) {
		// The response repeats the requested level. If the request has none, it has the current level, which stays in
		// effect.
		echo := map[string]response{"compatibility": cmp.Or(strings.ToUpper(fields.Text("compatibility")), c.Level(r.subject))}
		if normalize, ok := fields["normalize"]; ok {
			echo["normalize"] = normalize
		}
		records, err := c.SetConfig(r.subject, fields)
		return echo, records, err
	})
}

func (r *request) deleteConfig() (response, error) {
	r.describe("delete config")
	return update(r, func(c *catalog.Catalog) (catalog.Fields, []catalog.Record, error) { return c.DeleteConfig(r.subject) })
}

func (r *request) setMode() (response, error) {
	var body struct {
		Mode string `json:"mode"`
	}
	if err := r.decode(&body); err != nil {
		return nil, err
	}
	body.Mode = strings.ToUpper(body.Mode)
	r.describe("mode=%.100s", body.Mode)
	if body.Mode == "IMPORT" { // imports choose their IDs, which all subjects share
		if err := r.authorize(toConfigure, ""); err != nil {
			return nil, err
		}
	}
	return body, r.store.Update(r.ctx, func(c *catalog.Catalog) ([]catalog.Record, error) {
		return c.SetMode(r.subject, body.Mode, r.flag("force"))
	})
}

func (r *request) deleteMode() (response, error) {
	r.describe("delete mode")
	return update(r, func(c *catalog.Catalog) (catalog.Fields, []catalog.Record, error) { return c.DeleteMode(r.subject) })
}

// skip is the body of a request to skip IDs, and of its response.
type skip struct {
	Count int `json:"count,omitempty"`
	// After is the ID from which to count, so that a request can be repeated. The default is the highest.
	After  *int `json:"after,omitempty"`
	NextID int  `json:"nextId,omitempty"`
}

func (r *request) skipIDs() (response, error) {
	var body skip
	if err := r.decode(&body); err != nil {
		return nil, err
	}
	r.describe("skip ids=%d", body.Count)
	return update(r, func(c *catalog.Catalog) (skip, []catalog.Record, error) {
		highest, records, err := c.Skip(*cmp.Or(body.After, new(c.HighestID())), body.Count)
		return skip{NextID: highest + 1}, records, err
	})
}
