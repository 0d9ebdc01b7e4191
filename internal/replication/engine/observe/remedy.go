package observe

import "strings"

// This file has the advice with which the messages about a faulty copy end, here and in package assess. The usual
// remedy is to delete the copy. If the source has lost records, that could destroy the last copy of them, so the advice
// must then begin with saving it.

// RecopyAdvice is the remedy for a faulty copy whose records the source still has.
const RecopyAdvice = "delete the topic on the target to copy it again"

// SaveAdvice comes before any advice to delete a copy that may have records which the source lacks. consume is the
// gateway's command that prints a topic's records.
const SaveAdvice = "the target may have the only copy, so save it by running consume TOPIC -o :end --json against the target"

// SaveAndRecopyAdvice is the remedy for a faulty copy that may have records which the source lacks.
const SaveAndRecopyAdvice = SaveAdvice + "; only then " + RecopyAdvice

// WithSaveAdvice returns a message with SaveAndRecopyAdvice in the place of a plain RecopyAdvice.
func WithSaveAdvice(message string) string {
	if strings.Contains(message, SaveAdvice) {
		return message
	}
	return strings.Replace(message, RecopyAdvice, SaveAndRecopyAdvice, 1)
}
