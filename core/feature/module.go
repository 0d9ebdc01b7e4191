package feature

import "go.uber.org/fx"

// Out declares features. An empty slice declares none.
type Out struct {
	fx.Out
	Features []Feature `group:"gateway.features,flatten"`
}

// In collects the declared features, in no order. Pass them to [List].
type In struct {
	fx.In
	Features []Feature `group:"gateway.features"`
}
