package route

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
)

// directory holds the running services by the value of their database, the oldest first. Definitions
// therefore name their destinations and hold no state, and any number of instances can share them.
var directory = struct {
	sync.RWMutex
	byDB map[any][]*Router
}{byDB: map[any][]*Router{}}

// join makes the service a destination until leave is called.
func (r *Router) join() (leave func()) {
	if !r.hasComparableDB() {
		return func() {}
	}
	directory.Lock()
	defer directory.Unlock()
	directory.byDB[r.DB] = append(directory.byDB[r.DB], r)
	return func() {
		directory.Lock()
		defer directory.Unlock()
		rest := slices.DeleteFunc(slices.Clone(directory.byDB[r.DB]), func(other *Router) bool { return other == r })
		if directory.byDB[r.DB] = rest; len(rest) == 0 {
			delete(directory.byDB, r.DB)
		}
	}
}

func (r *Router) hasComparableDB() bool { return reflect.ValueOf(r.DB).Comparable() }

// peers returns the services on the database of r. The caller must not modify them.
func (r *Router) peers() []*Router {
	directory.RLock()
	defer directory.RUnlock()
	return directory.byDB[r.DB]
}

// find returns an instance of service. Any will do, because they share their logs.
func (r *Router) find(service string) (*Router, error) {
	if service == r.Name {
		return r, nil
	}
	for _, peer := range slices.Backward(r.peers()) {
		if peer.Name == service {
			return peer, nil
		}
	}
	return nil, r.notOpen(service)
}

// Check returns an error if a route between the service and one that is running has the wrong type.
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

func (r *Router) checkRoutesTo(to *Router) error {
	for _, route := range r.Routes {
		if route.Service == to.Name && !route.Commands.AssignableTo(to.Commands) {
			return fmt.Errorf("the route %q of %q sends %v, but the commands of %q are %v", route.Name, r.Name, route.Commands, to.Name, to.Commands)
		}
	}
	return nil
}
