package handler

// Refusal wraps an error that the client caused and that no response can report, such as a
// rejected Produce request with acks=0. Like any other Go error, it closes the connection.
// It needs no attention from an operator, so the server logs it at debug level.
type Refusal struct{ Err error }

// Error returns the message of the wrapped error.
func (r *Refusal) Error() string { return r.Err.Error() }

// Unwrap returns the wrapped error.
func (r *Refusal) Unwrap() error { return r.Err }
