package security

// Change is an administrative change that a client has requested. It never holds a secret.
type Change struct {
	// ResourceType is the kind of resource, such as "TOPIC" or "USER".
	ResourceType string
	Resource     string
	// Details describe the change, such as "retention.ms=1000".
	Details []string
	Outcome Outcome
	// Errors are the distinct Kafka error codes of the change. Even with the outcome ChangeMade,
	// there are errors if the change failed for some of its partitions.
	Errors []int16
}

// Outcome is the result of a [Change].
type Outcome string

const (
	// ChangeMade means that all or part of the change has taken effect.
	ChangeMade Outcome = "made"
	// ChangeUnknown means that the change may have taken effect, as after a timeout.
	ChangeUnknown Outcome = "unknown"
	// ChangeRefused means that nothing has changed.
	ChangeRefused Outcome = "refused"
)
