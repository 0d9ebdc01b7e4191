package replicastatus

import "strings"

// Exclusion is something that is not copied on purpose. The status's JSON and a migration's stored state
// hold only its phrase, such as "the topic logs" or "the ACLs", which other releases read too.
type Exclusion struct {
	Phrase string
	// Topic is the name of the excluded topic. It is empty if the exclusion is not a topic.
	Topic string
}

// topicPhrase begins the phrase of an excluded topic. It is part of the stored format.
const topicPhrase = "the topic "

// ExcludedTopic returns the exclusion of a topic.
func ExcludedTopic(name string) Exclusion { return Exclusion{Phrase: topicPhrase + name, Topic: name} }

// Exclusions returns the items of s.LeftOut, in the same order.
func (s *Status) Exclusions() []Exclusion {
	exclusions := make([]Exclusion, len(s.LeftOut))
	for i, phrase := range s.LeftOut {
		exclusions[i].Phrase = phrase
		if name, isTopic := strings.CutPrefix(phrase, topicPhrase); isTopic {
			exclusions[i].Topic = name
		}
	}
	return exclusions
}
