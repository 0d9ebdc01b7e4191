package compat_test

// faultCommands adds, lists and clears rules that together have every field.
func (o *tour) faultCommands() {
	o.serve("--storage.backend=memory", "--faults")
	admin := o.admins[len(o.admins)-1]
	note := func(command string, args ...string) {
		o.noteJSON(command, o.run(o.program, command, append(args, "--json", "--admin", "http://"+admin)...))
	}
	note("faults add", "OffsetCommit", "--topic=orders", "--group=billing", "--client-id=shop", "--skip=1", "--times=1", "--error=NOT_COORDINATOR")
	note("faults add", "Produce", "--delay=1s", "--close", "--after")
	note("faults add", "Fetch", "--topic=orders", "--partition=0", "--close")
	note("faults list")
	note("faults clear")
}
