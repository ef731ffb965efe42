package fakebucket

import (
	"crypto/md5"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"
)

// Versioning is the state of a bucket's versioning.
type Versioning int

// A bucket is Unversioned until versioning is first enabled.
const (
	Unversioned Versioning = iota
	Enabled
)

// SetVersioning applies to later writes.
func (b *Bucket) SetVersioning(versioning Versioning) { b.locked(func() { b.versioning = versioning }) }

const nullVersion = "null"

// version is the content of an object, or a delete marker.
type version struct {
	id        string
	isMarker  bool
	body      []byte
	etag      string
	writtenAt time.Time
}

func versionOf(body []byte) version {
	return version{id: nullVersion, body: body, etag: fmt.Sprintf(`"%x"`, md5.Sum(body)), writtenAt: time.Now()}
}

// history has the versions of an object, the newest first.
type history []version

func (h history) current() (v version, exists bool) {
	if len(h) == 0 || h[0].isMarker {
		return version{}, false
	}
	return h[0], true
}

// Objects returns the current objects by name.
func (b *Bucket) Objects() map[string][]byte {
	objects := map[string][]byte{}
	b.locked(func() {
		for name, h := range b.objects {
			if current, exists := h.current(); exists {
				objects[name] = current.body
			}
		}
	})
	return objects
}

// Versions returns all that the bucket has under each name. A delete marker is nil.
func (b *Bucket) Versions() map[string][][]byte {
	versions := map[string][][]byte{}
	b.locked(func() {
		for name, h := range b.objects {
			for _, v := range h {
				versions[name] = append(versions[name], v.body)
			}
		}
	})
	return versions
}

// Restore replaces all that the bucket has with objects.
func (b *Bucket) Restore(objects map[string][]byte) {
	b.locked(func() {
		clear(b.objects)
		for name, body := range objects {
			b.objects[name] = history{versionOf(body)}
		}
	})
}

// The callers of the methods below hold mu.

func (b *Bucket) get(r *http.Request) *http.Response {
	current, exists := b.objects[NameOf(r)].current()
	switch {
	case !exists:
		return Refusal(http.StatusNotFound, "NoSuchKey")
	case r.Header.Get("If-None-Match") == current.etag:
		return reply(http.StatusNotModified, nil)
	}

	found := reply(http.StatusOK, current.body)
	found.Header.Set("ETag", current.etag)
	found.Header.Set("Last-Modified", current.writtenAt.UTC().Format(http.TimeFormat))
	return found
}

// checkCondition returns nil if the condition of r holds.
func (b *Bucket) checkCondition(r *http.Request) *http.Response {
	current, exists := b.objects[NameOf(r)].current()
	failed := Refusal(http.StatusPreconditionFailed, "PreconditionFailed")

	switch match := r.Header.Get("If-Match"); {
	case r.Header.Get("If-None-Match") == "*" && exists && !b.faults.IgnoresIfNoneMatch:
		return failed
	case match == "" || b.faults.IgnoresIfMatch || !exists && b.faults.IgnoresIfMatchIfAbsent:
		return nil
	case !exists:
		return Refusal(http.StatusNotFound, "NoSuchKey")
	case match != current.etag:
		return failed
	}
	return nil
}

func (b *Bucket) finishPut(r *http.Request, body []byte) (_ *http.Response, lost bool) {
	if b.checkCondition(r) != nil { // Another write has finished during the upload.
		return Refusal(http.StatusConflict, "ConditionalRequestConflict"), false
	}

	written := versionOf(body)
	b.add(NameOf(r), written)

	stored := reply(http.StatusOK, nil)
	stored.Header.Set("ETag", written.etag)
	return stored, b.random.Float64() < b.faults.LostReplies
}

func (b *Bucket) delete(r *http.Request) *http.Response {
	if refusal := b.checkCondition(r); refusal != nil && !b.faults.IgnoresIfMatchOfDelete {
		return refusal
	}

	if b.versioning == Unversioned {
		b.remove(NameOf(r), nullVersion)
	} else {
		b.add(NameOf(r), version{id: nullVersion, isMarker: true})
	}
	return reply(http.StatusNoContent, nil)
}

func (b *Bucket) add(name string, v version) {
	if b.versioning == Enabled {
		b.writes++
		v.id = strconv.Itoa(b.writes)
	}

	b.remove(name, v.id)
	b.objects[name] = slices.Insert(b.objects[name], 0, v)
}

func (b *Bucket) remove(name, id string) {
	b.objects[name] = slices.DeleteFunc(b.objects[name], func(v version) bool { return v.id == id })
	if len(b.objects[name]) == 0 {
		delete(b.objects, name)
	}
}
