package roles

// IsController reports whether the group and transaction coordinators of this gateway are the
// ones in charge. It is true if r is nil. On other gateways, the coordinators are empty.
func IsController(r Roles) bool {
	if r == nil {
		return true
	}
	m := r.Membership()
	return m.Controller == m.Self
}
