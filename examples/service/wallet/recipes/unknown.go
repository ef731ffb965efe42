package recipes

import "errors"

// room is a state that exists only once a command has created it.
type room struct {
	Exists bool
	Guests int
}

// roomCommand creates a room, or adds guests to it. It is also the event.
type roomCommand struct {
	Create bool
	Guests int
}

// errNoRoom is not a Rejection, so nothing is stored.
var errNoRoom = errors.New("there is no such room")

// decideRoom creates no key for an unknown room. A retry of such a request is decided again, and succeeds if the room
// exists by then.
//
// If you already have keys that hold only rejections, retention removes them once you set Finished, even to a function that
// is always false. Delete also takes a key off the list, but the key then rejects messages and routed commands.
func decideRoom(r room, c roomCommand) ([]roomCommand, error) {
	if !r.Exists && !c.Create {
		return nil, errNoRoom
	}

	return []roomCommand{c}, nil
}

func evolveRoom(r room, c roomCommand) room {
	return room{Exists: true, Guests: r.Guests + c.Guests}
}
