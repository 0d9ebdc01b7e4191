package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas"
	"github.com/iggykafka/gateway/internal/util/smallfile"
)

// This file has the subcommands of "schemas" that send a schema file to the registry.

// schemaFile holds the flags that describe such a file.
type schemaFile struct {
	format     string
	references []string
}

func (f *schemaFile) addTo(c *cobra.Command) {
	c.Flags().StringVar(&f.format, "type", "", "avro, protobuf or json (default: by the file's extension or content)")
	c.Flags().StringArrayVar(&f.references, "reference", nil, "a schema that this one refers to, as `NAME=SUBJECT:VERSION`; repeatable")
	c.Args = func(c *cobra.Command, args []string) error {
		if len(args) != 2 || args[0] == "" {
			return UsageError{fmt.Errorf("%s needs a subject and a file, or - for standard input", nameOf(c))}
		}
		return nil
	}
}

var referenceFlag = regexp.MustCompile(`^([^=]+)=(.+):([0-9]{1,9})$`)

// read returns the schema for the arguments SUBJECT and FILE.
func (f *schemaFile) read(c *cobra.Command, args []string) (v schemas.Version, err error) {
	v.Subject = args[0]
	name := args[1]
	for _, text := range f.references {
		parts := referenceFlag.FindStringSubmatch(text)
		if parts == nil {
			return v, UsageError{fmt.Errorf("--reference: %q is not NAME=SUBJECT:VERSION", text)}
		}
		version, _ := strconv.Atoi(parts[3]) // it has at most nine digits
		v.References = append(v.References, sr.SchemaReference{Name: parts[1], Subject: parts[2], Version: version})
	}
	text, err := readSchemaText(name, c.InOrStdin())
	if err != nil {
		return v, fmt.Errorf("%s %w", name, err)
	}
	// The built-in registry repairs line ends itself, but another one may store the text as it is.
	v.Text = schemas.FixLineEnds(text)
	v.Type, err = f.typeOf(name, v.Text)
	return v, err
}

// readSchemaText returns the text of a file, or of stdin if the name is "-". An error is the rest of a sentence that
// begins with the name.
func readSchemaText(name string, stdin io.Reader) (_ string, err error) {
	var content []byte
	if name == "-" {
		content, err = io.ReadAll(io.LimitReader(stdin, schemas.MaxBytes+1))
	} else {
		content, err = smallfile.ReadStream(name, schemas.MaxBytes)
	}
	text := smallfile.Text(content)
	switch {
	case len(content) > schemas.MaxBytes:
		return "", fmt.Errorf("is larger than %d MiB", schemas.MaxBytes>>20)
	case err != nil:
		return "", err
	case !utf8.Valid(text):
		return "", errors.New("is not UTF-8")
	}
	return string(text), nil
}

func (f *schemaFile) typeOf(name, text string) (format sr.SchemaType, err error) {
	switch lower := strings.ToLower(name); {
	case f.format != "":
		if format.UnmarshalText([]byte(f.format)) != nil {
			return format, UsageError{errors.New("--type must be avro, protobuf or json")}
		}
		return format, nil
	case strings.HasSuffix(lower, ".avsc"):
		return sr.TypeAvro, nil
	case strings.HasSuffix(lower, ".proto"):
		return sr.TypeProtobuf, nil
	case strings.HasSuffix(lower, ".schema.json"):
		return sr.TypeJSON, nil
	}
	format, ok := schemas.DetectType(text)
	if !ok {
		return format, UsageError{errors.New("the schema's content does not show its type; --type must be avro, protobuf or json")}
	}
	return format, nil
}

func (s *schemaCommands) create() *cobra.Command {
	c := &cobra.Command{Use: "create SUBJECT FILE", Short: "Register a schema as a subject's next version, unless the subject has it",
		Example: "  kafka-gateway schemas create orders-value order.avsc\n" +
			"  kafka-gateway schemas create bills-value bill.proto --reference money.proto=money:1"}
	var file schemaFile
	file.addTo(c)
	compatibility := c.Flags().String("compatibility", "", "set the subject's compatibility `level` first, such as FULL or NONE")
	c.RunE = s.writing(func(ctx context.Context, c *cobra.Command, registry *schemas.Registry, args []string) (result, error) {
		written, err := file.read(c, args)
		if err != nil {
			return nil, err
		}
		stored, err := registerSchema(ctx, registry, written, *compatibility)
		if err != nil {
			return nil, err
		}
		if schemas.ContentOf(written.Type, written.Text).Distance(schemas.ContentOf(stored.Type, stored.Text)) > 0 {
			fmt.Fprintf(c.ErrOrStderr(), "kafka-gateway: warning: the text of ID %d differs from this file, as when the subject is read-only or an older version has the same meaning; see \"schemas get --id %[1]d\"\n", stored.ID)
		}
		warning, _ := registry.Warning(ctx, stored) // a user may register without the permission to read
		warnOfSubject(c.ErrOrStderr(), stored.Subject, warning)
		warnOfOlderVersion(ctx, c.ErrOrStderr(), registry, stored)
		return rowsOfVersions(stored), nil
	})
	return c
}

// registerSchema returns v as the registry has stored it. compatibility is the value of --compatibility.
func registerSchema(ctx context.Context, registry *schemas.Registry, v schemas.Version, compatibility string) (schemas.Version, error) {
	if compatibility == "" {
		return registry.Register(ctx, v)
	}
	var level sr.CompatibilityLevel
	if level.UnmarshalText([]byte(strings.ToUpper(compatibility))) != nil {
		return v, UsageError{errors.New("--compatibility must be NONE, or BACKWARD, FORWARD or FULL with an optional _TRANSITIVE")}
	}
	return registry.RegisterAt(ctx, v, level)
}

// warnOfSubject prints a warning about a subject's schema, unless it is empty.
func warnOfSubject(notes io.Writer, subject, warning string) {
	if warning != "" {
		fmt.Fprintf(notes, "kafka-gateway: warning: subject %s: %s\n", Printable(subject), Printable(warning))
	}
}

// warnOfOlderVersion warns if the schema that was just registered already was an older version of its subject. A
// user who meant to return to that schema would otherwise not notice that the latest version is unchanged. A user
// who may register but not read gets no warning.
func warnOfOlderVersion(ctx context.Context, notes io.Writer, registry *schemas.Registry, v schemas.Version) {
	latest, err := registry.Version(ctx, v.Subject, schemas.Latest, false)
	if err != nil || v.Version == 0 || latest.Version <= v.Version {
		return
	}
	fmt.Fprintf(notes, "kafka-gateway: warning: the subject has this schema as version %d, so version %d is still the latest; %s\n",
		v.Version, latest.Version, adviseReturn(ctx, registry, v, latest))
}

// adviseReturn says how to make the older version v the latest again. The way is to delete v and register its schema
// again. But a deletion cannot be undone, and if the registry then refuses the schema, the applications that use it
// cannot start. So adviseReturn suggests that way only after checking that the registry would accept it.
func adviseReturn(ctx context.Context, registry *schemas.Registry, v, latest schemas.Version) string {
	keep := fmt.Sprintf("so keep version %d, which its applications need; "+
		"to return to it, soft-delete the later versions once no application uses them", v.Version)
	switch obstacle, err := registry.Obstacle(ctx, latest); {
	case err != nil:
		return fmt.Sprintf("the subject's settings could not be checked (%v), %s", err, keep)
	case obstacle != "":
		return fmt.Sprintf("the subject %s and may refuse a new version, %s", obstacle, keep)
	}
	switch conflicts, err := registry.Conflicts(ctx, v); {
	case err != nil:
		return fmt.Sprintf("its compatibility could not be checked (%v), %s", err, keep)
	case conflicts != nil:
		return "it fails \"schemas check\" and could not be registered again, " + keep
	}
	return fmt.Sprintf("it passes \"schemas check\", so to return to it, soft-delete version %d with \"schemas delete\", and create it again at once", v.Version)
}

type schemaVerdict struct {
	Compatible bool     `json:"compatible"`
	Conflicts  []string `json:"conflicts,omitempty"`
	// NewSubject says that there was no version to compare with.
	NewSubject bool `json:"new_subject,omitempty"`
}

func (v schemaVerdict) table(t *table) {
	if v.NewSubject {
		t.row("nothing was compared: the subject has no version, so this schema would be its first")
	} else if v.Compatible {
		t.row("compatible")
	}
	for _, conflict := range v.Conflicts {
		t.row(conflict)
	}
}

func (s *schemaCommands) check() *cobra.Command {
	c := &cobra.Command{Use: "check SUBJECT FILE", Short: "Fail unless a schema is compatible with a subject's versions",
		Example: "  kafka-gateway schemas check orders-value order.avsc"}
	var file schemaFile
	file.addTo(c)
	c.RunE = s.reading(func(ctx context.Context, c *cobra.Command, registry *schemas.Registry, args []string) (result, error) {
		v, err := file.read(c, args)
		if err != nil {
			return nil, err
		}
		conflicts, err := registry.Conflicts(ctx, v)
		if err != nil {
			return nil, err
		}
		warning, err := registry.Warning(ctx, v)
		if err != nil {
			warning = fmt.Sprintf("the versions of the referenced types could not be checked: %v", err)
		}
		warnOfSubject(c.ErrOrStderr(), v.Subject, warning)
		if conflicts != nil {
			return schemaVerdict{Conflicts: conflicts}, fmt.Errorf("the schema is not compatible with subject %s", v.Subject)
		}
		_, live, err := registry.Numbers(ctx, v.Subject)
		if err != nil && !errors.Is(err, schemas.ErrNotFound) {
			return nil, err
		}
		return schemaVerdict{Compatible: true, NewSubject: len(live) == 0}, nil
	})
	return c
}
