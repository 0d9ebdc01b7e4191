package observe

import "strings"

// StartOver is the remedy for a copy that is wrong, and has nothing that the source lacks.
const StartOver = "delete the topic on the target to copy it again"

// SaveCopy precedes any remedy that deletes a copy of which the source lacks records.
const SaveCopy = "the target may have the only copy, so save it by running consume TOPIC -o :end --json against the target"

// SaveAndStartOver is StartOver for such a copy.
const SaveAndStartOver = SaveCopy + "; only then " + StartOver

// Cautious returns a message with SaveAndStartOver in the place of a plain StartOver.
func Cautious(message string) string {
	if strings.Contains(message, SaveCopy) {
		return message
	}
	return strings.Replace(message, StartOver, SaveAndStartOver, 1)
}
