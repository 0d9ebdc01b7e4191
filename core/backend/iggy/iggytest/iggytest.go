package iggytest

// Username and Password are the credentials of the root user on every server of this package.
const (
	Username = "iggy"
	Password = "iggy-secret"
)

// Server is a real or fake Iggy server that a test controls. It is already running when the test gets it, on a
// port of its own on 127.0.0.1, and is shut down when the test ends.
type Server interface {
	// Address returns the server's host:port, which stays the same when it is started again.
	Address() string
	// Kill ends the server immediately, as kill -9 does, and waits until it has exited.
	Kill()
	// Stop shuts the server down gracefully, and waits until it has exited.
	Stop()
	// Start restarts a killed or stopped server with its data, and waits until it accepts connections.
	Start()
	// Pause freezes the server, as SIGSTOP does. Its connections stay open, but get no responses.
	Pause()
	// Resume lets a paused server continue.
	Resume()
	// Tear simulates a torn write in a partition, and restarts the server. It leaves the state of a crash
	// between the write of a message and the write of its index entry: the log file ends with an
	// unacknowledged message that the index lacks. Nothing else may send to the partition during the call.
	// Only Iggy 0.8 has torn writes, so with any other version Tear skips the test.
	//
	// The next message that is sent gets the same offset as the torn one. From then on, a poll by offset whose
	// range includes it fails with status 4100 or 4027, and a poll by timestamp returns the bytes of both
	// messages. If the torn message is the first of its segment, it keeps its offset instead, and no later
	// message of that segment is found under its own offset.
	Tear(stream, topic string, partition uint32)
}
