package repository

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// subjectsPage has a row for each subject in internal. It names the subject's packages, the features in bold.
const subjectsPage = "internal/README.md"

// notSubjects are the other folders in internal.
var notSubjects = []string{"internal/util", "internal/test", "internal/clienttest", "internal/filerange"}

var (
	subjectRow   = regexp.MustCompile(`(?m)^\| \[(\w+)\]\(\w+\) \|.*\|(.*)\|$`)
	namedPackage = regexp.MustCompile("(\\*\\*)?(?:`(\\w+)`|root package)")
)

// subjects tells for each package that subjectsPage names whether it is a feature.
type subjects map[string]bool

func readSubjects(t *testing.T) subjects {
	named := subjects{}
	for _, row := range subjectRow.FindAllStringSubmatch(Read(t, subjectsPage), -1) {
		subject := path.Join("internal", row[1])
		named[subject] = false
		for _, name := range namedPackage.FindAllStringSubmatch(row[2], -1) {
			folder := path.Join(subject, name[2])
			named[folder] = named[folder] || name[1] != ""
		}
	}
	return named
}

// isFeature decides by the nearest folder that the page names.
func (s subjects) isFeature(folder string) bool {
	for ; within(folder, "internal"); folder = path.Dir(folder) {
		if feature, named := s[folder]; named {
			return feature
		}
	}
	return false
}

func inSubject(folder string) bool {
	return within(folder, "internal") && !slices.ContainsFunc(notSubjects, func(other string) bool { return within(folder, other) })
}

func TestEveryPackageOfASubjectIsListed(t *testing.T) {
	named := readSubjects(t)
	for _, file := range goFiles(t) {
		folder := path.Dir(file)
		if !inSubject(folder) || strings.HasSuffix(folder, "test") || strings.Count(folder, "/") > 2 {
			continue
		}
		if _, listed := named[folder]; !listed {
			t.Errorf("%s does not name %s", subjectsPage, folder)
		}
	}
}

var fxModule = regexp.MustCompile(`(?m)^(var|func) Module\b`)

func TestAPackageWithAModuleIsAFeature(t *testing.T) {
	named := readSubjects(t)
	for _, file := range goFiles(t) {
		if folder := path.Dir(file); inSubject(folder) && fxModule.MatchString(Read(t, file)) {
			require.Truef(t, named.isFeature(folder), "%s has an fx module, so %s must show it in bold", folder, subjectsPage)
		}
	}
}

func TestLowerLayersImportNoFeature(t *testing.T) {
	named := readSubjects(t)
	for _, file := range goFiles(t) {
		folder := path.Dir(file)
		if strings.HasSuffix(file, "_test.go") || strings.HasSuffix(folder, "test") {
			continue
		}
		shared := within(folder, "internal/filerange") || inSubject(folder) && !named.isFeature(folder)
		if !shared && !within(folder, "core") && !within(folder, "coordinator") && !within(folder, "security") {
			continue
		}
		for _, imported := range importsOf(t, file) {
			if named.isFeature(strings.TrimPrefix(imported, modulePath+"/")) {
				t.Errorf("%s imports %s: a feature builds on this package; move what both need to a package beside the feature", file, imported)
			}
		}
	}
}

func TestWhatCountsAsAFeature(t *testing.T) {
	named := readSubjects(t)
	for folder, want := range map[string]bool{
		"internal/groups/share":             true,
		"internal/groups/share/window":      true,
		"internal/groups/groupconfig":       false,
		"internal/replication/migrate/plan": true,
		"internal/scaleout":                 false,
		"internal/scaleout/active":          true,
		"internal/schemas":                  true,
		"internal/schemas/jsondoc":          false,
		"internal/util/tasks":               false,
		"core/backend":                      false,
	} {
		require.Equal(t, want, named.isFeature(folder), folder)
	}
}
