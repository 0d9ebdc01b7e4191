package terminal

// EndOfInput names the keys that end the input in an operating system's terminal.
func EndOfInput(goos string) string {
	if goos == "windows" {
		return "Ctrl-Z, followed by Enter,"
	}
	return "Ctrl-D"
}
