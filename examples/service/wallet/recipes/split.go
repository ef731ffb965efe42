package recipes

import "github.com/goferry/goferry"

// This file splits the event edited into renamed and moved. Keep the old variant in Definition.Events, and convert it
// with upcast wherever you read an event: in evolve, in views, and in the rules of messages and routes. If edited was the
// service's only event type, and not a variant of an interface, register it under the name "".
//
//  1. Deploy the new variants and upcast, while decide still emits edited.
//  2. Once the previous build has stopped everywhere, let decide emit the new events. After that you can roll back only
//     as far as step 1.
//
// If evolve gives the same states as before, Version stays. History, and the retry of an old request, still return edited.

// profile is a state, and also the command that replaces it.
type profile struct{ Name, City string }

type (
	profileEvent interface{ isProfileEvent() }

	// edited is no longer emitted, but stays in the logs.
	edited  struct{ Name, City string }
	renamed struct{ Name string }
	moved   struct{ City string }
)

func (edited) isProfileEvent()  {}
func (renamed) isProfileEvent() {}
func (moved) isProfileEvent()   {}

// upcast returns a stored event in today's variants.
func upcast(event profileEvent) []profileEvent {
	if e, ok := event.(edited); ok {
		return []profileEvent{renamed{e.Name}, moved{e.City}}
	}

	return []profileEvent{event}
}

func evolveProfile(p profile, stored profileEvent) profile {
	for _, event := range upcast(stored) {
		switch e := event.(type) {
		case renamed:
			p.Name = e.Name
		case moved:
			p.City = e.City
		}
	}

	return p
}

// decideEdited is the decide of the first deployment.
func decideEdited(_, next profile) ([]profileEvent, error) {
	return []profileEvent{edited(next)}, nil
}

// decideSplit is the decide of the second.
func decideSplit(_, next profile) ([]profileEvent, error) {
	return []profileEvent{renamed{next.Name}, moved{next.City}}, nil
}

func defineProfiles(name string, decide func(current, next profile) ([]profileEvent, error)) goferry.Definition[profile, profile, profileEvent] {
	profiles := goferry.Define(name, decide, evolveProfile)
	profiles.Events = map[string]profileEvent{"edited": edited{}, "renamed": renamed{}, "moved": moved{}}

	return profiles
}
