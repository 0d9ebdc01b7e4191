//go:build synctests

package simulation

// healthMutants are for TestHealth.
var healthMutants = []mutant{
	{
		"health: a write that keeps failing is no problem", "record",
		"if v == abandoned {", "if v == abandoned || c.op == opAppend || c.op == opProduce {",
		onIggy, "false health: ",
	},
	{
		"health: a problem ends when its clients give up", "lifetime",
		"return forever", "return Quiet",
		onIggy, "false health: .*given up",
	},
	{
		"health: only the backend is watched", "beginObserving",
		"d.observer != nil &&", "false &&",
		always, "false health: .*(filter|coordinator) fails",
	},
	{
		"health: a decorator's refusal is a problem", "judgeError",
		"v == unexplained && !decorated", "v == unexplained",
		always, "false alarm: .*mistake",
	},
}
