package mongodb

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/url"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/goferry/goferry/backends"
)

// This file is the stored format. A change needs a new version, a migration and a fixture.
const formatVersion = 1

// The names of the indexes that queries use.
const (
	idIndex  = "_id_"
	tagIndex = "tags"
)

// partition is the shard key: KIND/KEY. Keys, IDs and view names are percent-encoded, so they
// contain neither "/" nor "!".
type partition string

func (e engine) partition(key string) partition {
	return partition(e.kind + "/" + url.QueryEscape(key))
}

// key returns the user's key, which is the inverse of [engine.partition].
func (p partition) key() (string, error) {
	_, escaped, _ := strings.Cut(string(p), "/")
	return url.QueryUnescape(escaped)
}

// ref addresses a document. MongoDB keeps an _id unique within a shard only, so every _id begins
// with its shard key.
type ref struct {
	ID        string    `bson:"_id"`
	Partition partition `bson:"k"`
}

// The methods below give the layout of a partition. The _ids form a tree, so that one range of _ids selects a
// document with its descendants. Not every ref has a document: some are only parents.

func (p partition) root() ref   { return ref{string(p), p} }
func (p partition) record() ref { return p.root().child("record") } // A recordDoc.
func (p partition) view() ref   { return p.record().child("view") } // A bodyDoc.
func (p partition) rows() ref   { return p.record().child("rows") } // The last Seq, then a bodyDoc per ID.
func (p partition) log() ref    { return p.root().child("log") }
func (p partition) head() ref   { return p.log().child("head") }    // A headDoc, then a markDoc per view.
func (p partition) ids() ref    { return p.log().child("ids") }     // An idDoc per ID.
func (p partition) chunks() ref { return p.log().child("entries") } // Each chunkDoc at its last offset.

// queue addresses a queueDoc. Its _id sorts right after the checkpoints, so one range has all that a read of a log needs.
func (p partition) queue() ref { return p.log().child("headQueue") }

// removalLock addresses a document that exists only inside transactions: see [writeSet.lockRemovals].
func (p partition) removalLock() ref { return p.record().child("removal") }

// skipped is the parent of the skipDocs of a view, one per offset.
func (p partition) skipped(view string) ref { return p.log().child("skipped").child(view) }

// registry addresses the registryDoc of the kind. No key has its partition, because an encoded key contains no "!".
func (e engine) registry() ref { return partition(e.kind + "/!views").root() }

// formatRef addresses the formatDoc.
var formatRef = partition("!format").root()

func (r ref) child(name string) ref { return ref{r.ID + "/" + url.QueryEscape(name), r.Partition} }
func (r ref) at(offset int64) ref   { return r.child(fmt.Sprintf("%016x", offset)) }
func (r ref) doc() doc              { return doc{Ref: r} }

// end returns an upper bound for the _ids of the descendants of r. In ASCII, "0" follows "/".
func (r ref) end() string { return r.ID + "0" }

// name returns the name that was passed to child.
func (r ref) name() (string, error) { return url.QueryUnescape(r.ID[strings.LastIndex(r.ID, "/")+1:]) }

// tag names a listing, such as the pending checkpoints of a view. A document is in the listings whose tags it has, and
// only documents with tags have an entry in the tag index.
type tag string

func (e engine) recordsTag() tag      { return tag(e.kind + "/records") }
func (e engine) logsTag() tag         { return tag(e.kind + "/logs") }
func (e engine) deletedTag() tag      { return tag(e.kind + "/deleted") }
func (e engine) viewTag(id int64) tag { return tag(fmt.Sprintf("%s/views/%x", e.kind, id)) }
func (t tag) pending() tag            { return t + "/pending" }
func (t tag) parked() tag             { return t + "/parked" }

// doc has the fields that all documents share. A document that [writeSet.lock] has locked also has a random "lock".
type doc struct {
	Ref  ref   `bson:",inline"`
	Tags []tag `bson:"tags,omitempty"`
}

// formatDoc holds the version of the collection's format.
type formatDoc struct {
	Doc     doc `bson:",inline"`
	Version int `bson:"version"`
}

// recordDoc is the record of a key, with its marker.
type recordDoc struct {
	Doc     doc            `bson:",inline"`
	Fence   backends.Fence `bson:"fence"`
	Body    []byte         `bson:"body"`
	Behind  bool           `bson:"behind,omitempty"`
	Parked  bool           `bson:"parked,omitempty"`
	Refusal string         `bson:"refusal,omitempty"`
	Since   bson.DateTime  `bson:"since,omitempty"` // Set while it is listed as pending.
}

// bodyDoc is the view of a record, one of its rows, or the counter of its rows. Seq orders the rows.
type bodyDoc struct {
	Doc  doc    `bson:",inline"`
	Seq  int64  `bson:"seq,omitempty"`
	Body []byte `bson:"body,omitempty"`
}

// headDoc is the head of a log. Its fence is 0 while the key is only reserved, and while its log is being deleted.
type headDoc struct {
	Doc     doc            `bson:",inline"`
	Fence   backends.Fence `bson:"fence"`
	First   int64          `bson:"first"`
	Len     int64          `bson:"len"`
	State   []byte         `bson:"state,omitempty"`
	Views   []int64        `bson:"views,omitempty"` // The views that have a checkpoint.
	Deleted bool           `bson:"deleted,omitempty"`
	Lock    int64          `bson:"lock,omitempty"` // See engine.createLog.
}

// queueDoc exists while processes take turns on a key. A build that ignores it is only less fair.
type queueDoc struct {
	Tickets []struct {
		ID    int64         `bson:"id"`
		Until bson.DateTime `bson:"until"` // By the server's clock.
	} `bson:"tickets"`
}

// markDoc is a checkpoint. It is separate from the head so that a view can catch up while commits
// continue.
type markDoc struct {
	Doc      doc            `bson:",inline"`
	View     string         `bson:"view"`
	ViewID   int64          `bson:"viewId"`
	Fence    backends.Fence `bson:"fence"`
	First    int64          `bson:"first"`
	Shown    int64          `bson:"offset"`
	Retrying int            `bson:"retrying,omitempty"` // Skipped entries that are not parked.
	Parked   int            `bson:"parked,omitempty"`
	Stall    string         `bson:"stall,omitempty"`
	Since    bson.DateTime  `bson:"since,omitempty"` // Set while it is listed as pending.
}

// skipDoc is an entry that a view has skipped.
type skipDoc struct {
	Doc    doc           `bson:",inline"`
	Pos    int64         `bson:"offset"`
	Since  bson.DateTime `bson:"since"`
	Tries  int           `bson:"tries"`
	Cause  string        `bson:"cause"`
	Parked bool          `bson:"parked,omitempty"`
}

// blockLen aligns chunks: no chunk crosses a multiple of it. A chunk's _id has the offset of its last entry, so this
// bounds the range of _ids in which the chunk of an offset can be.
const blockLen = 256

// chunkDoc has consecutive entries of one commit. Trimming removes only their bodies. See also forgotten.
type chunkDoc struct {
	Doc     doc          `bson:",inline"`
	First   int64        `bson:"first"`
	Entries []chunkEntry `bson:"entries"`
}

type chunkEntry struct {
	ID   []byte `bson:"id"`
	Body []byte `bson:"body,omitempty"`
}

// idDoc records that a log has an ID. Its unique _id makes a second commit of that ID fail. Chunk is the last offset of
// the entry's chunk.
type idDoc struct {
	Doc   doc   `bson:",inline"`
	Chunk int64 `bson:"chunk"`
}

// registryDoc has the views of a kind.
type registryDoc struct {
	Doc   doc            `bson:",inline"`
	Views []registration `bson:"views"`
	// Pass identifies the unfinished pass that applies the last change of Views to all logs, or is 0. After
	// is the _id of the last head that the pass has handled.
	Pass  int64  `bson:"pass,omitempty"`
	After string `bson:"after,omitempty"`
}

// registration is a registered view.
type registration struct {
	Name  string        `bson:"name"`
	ID    int64         `bson:"id"`              // A view that is dropped and registered again gets another.
	Since bson.DateTime `bson:"since,omitempty"` // Set until every log has its checkpoint.
}

// randomID returns 63 random bits, never 0. A counter would need a document that all shards write.
func randomID() int64 { return 1 + rand.Int64N(math.MaxInt64) }

func newFence() backends.Fence { return backends.Fence(randomID()) }
