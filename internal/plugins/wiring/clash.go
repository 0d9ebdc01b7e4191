package wiring

// Group describes an fx value group, to which several modules contribute.
type Group struct {
	Name string // as in the tag: "gateway.backends"
	What string // its values, in the plural: "backends"
	// AllModules makes an error name every module that contributes, and not only the plugins. It suits a group to
	// which few of the standard modules contribute.
	AllModules bool
	Advice     string // may be empty
}

// Clash marks err as a conflict among the values of some groups, such as two backends with one name. The code that
// finds a conflict cannot know who has provided the values, so [New] adds a line for each group that names them.
// Clash itself does not change the error's text.
func Clash(err error, groups ...Group) error { return clash{err, groups} }

type clash struct {
	error
	groups []Group
}

func (c clash) Unwrap() error { return c.error }
