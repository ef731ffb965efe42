package route

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
)

// directory holds the running services of this process, grouped by Router.DB, with the oldest service first. Routes
// look up their destinations here. So a service's definition only names its destinations and holds no state, and any
// number of instances can share the definition.
var directory = struct {
	sync.RWMutex
	byDB map[any][]*Router // Readers keep the slices after unlocking, so their elements are never overwritten.
}{byDB: map[any][]*Router{}}

// join adds the service to the directory, which makes it a destination, until leave is called.
func (r *Router) join() (leave func()) {
	if !r.hasComparableDB() {
		return func() {}
	}

	directory.Lock()
	defer directory.Unlock()

	directory.byDB[r.DB] = append(directory.byDB[r.DB], r)
	return r.leave
}

// leave removes the service from the directory. If it is the last one on its database, the map key goes too.
func (r *Router) leave() {
	directory.Lock()
	defer directory.Unlock()

	remaining := slices.DeleteFunc(slices.Clone(directory.byDB[r.DB]), func(other *Router) bool { return other == r })
	if len(remaining) == 0 {
		delete(directory.byDB, r.DB)
	} else {
		directory.byDB[r.DB] = remaining
	}
}

// hasComparableDB reports whether r.DB can be a key of the directory.
func (r *Router) hasComparableDB() bool { return reflect.ValueOf(r.DB).Comparable() }

// peers returns the running services on the database of r. The caller must not modify the result.
func (r *Router) peers() []*Router {
	directory.RLock()
	defer directory.RUnlock()

	return directory.byDB[r.DB]
}

// find returns a running instance of service: r itself, or else the newest. Any will do, because they share their logs.
func (r *Router) find(service string) (*Router, error) {
	if service == r.Name {
		return r, nil
	}

	for _, peer := range slices.Backward(r.peers()) {
		if peer.Name == service {
			return peer, nil
		}
	}
	return nil, r.notOpenError(service)
}

// Check returns an error if a route between the service and one that is running has the wrong type, or if its
// destination has a SenderErr.
func (r *Router) Check() error {
	if !r.hasComparableDB() {
		if len(r.Routes) > 0 {
			return fmt.Errorf("routes need a comparable DB, and %T is not: pass a pointer", r.DB)
		}
		return nil
	}

	err := r.checkRoutesTo(r)
	for _, peer := range r.peers() {
		if peer.Name != r.Name {
			err = errors.Join(err, r.checkRoutesTo(peer), peer.checkRoutesTo(r))
		}
	}
	return err
}

// checkRoutesTo returns an error if a route from r to the given service sends commands that it cannot take.
func (r *Router) checkRoutesTo(to *Router) error {
	for _, route := range r.Routes {
		if route.Service == to.Name && !route.Commands.AssignableTo(to.Commands) {
			return fmt.Errorf("the route %q of %q sends %v, but the commands of %q are %v",
				route.Name, r.Name, route.Commands, to.Name, to.Commands)
		}
		if route.Service == to.Name && r != to && to.SenderErr != nil {
			return fmt.Errorf("the route %q of %q: %w", route.Name, r.Name, to.SenderErr)
		}
	}
	return nil
}
