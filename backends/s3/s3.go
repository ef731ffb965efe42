package s3

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/s3/internal/bucket"
	"github.com/goferry/goferry/backends/s3/internal/format"
)

// Config has the settings of [Open]. The zero value has the defaults.
type Config struct {
	// Prefix is the folder of the store's objects, such as "shop/ledger/". A missing slash at its end is added. Two stores
	// in one bucket need different prefixes. Keep no other objects there.
	//
	// Default: "goferry/".
	Prefix string

	// Timeout bounds each request. Raise it if the largest of your records takes longer to upload.
	//
	// Default: 10 s.
	Timeout time.Duration

	// CacheBytes bounds the memory that lets a batch know its IDs to be new without a request. A key that this process
	// writes needs eight bytes for each of its rows. If those keys need more than CacheBytes, batches fetch the IDs again
	// and get slower, so raise it or expire rows.
	//
	// Default: 128 MiB, which is enough for about 15 million rows.
	CacheBytes int

	// Existing makes Open fail if there is no store under Prefix, and lets it accept a role that may only read. It is for
	// tools that inspect the data of an application.
	Existing bool

	_ struct{}
}

const (
	// maxPrefixBytes leaves room for the longest names within the 1,024 bytes of S3.
	maxPrefixBytes = 500

	headCacheBytes = 32 << 20
	turnCacheBytes = 4 << 20

	// segmentBytes is the size at which the rows in a head move to a segment.
	segmentBytes = 64 << 10
)

// withDefaults returns the settings that a [DB] uses, or what is wrong with c.
func (c Config) withDefaults() (Config, error) {
	folder := strings.TrimSuffix(cmp.Or(c.Prefix, "goferry"), "/")

	switch {
	case !fs.ValidPath(folder) || folder == "." || len(folder) > maxPrefixBytes:
		return c, fmt.Errorf(`Config.Prefix must be a folder such as "shop/ledger/", of at most %d bytes, and without a leading slash`, maxPrefixBytes)
	case c.Timeout < 0:
		return c, errors.New("Config.Timeout is negative")
	case c.CacheBytes < 0:
		return c, errors.New("Config.CacheBytes is negative")
	}

	c.Prefix = folder + "/"
	c.Timeout = cmp.Or(c.Timeout, 10*time.Second)
	c.CacheBytes = cmp.Or(c.CacheBytes, 128<<20)
	return c, nil
}

// DB is a store in a bucket. Make one with [Open]. It is safe for concurrent use. It has no goroutine and no connection of
// its own, so it needs no closing.
type DB struct {
	bucket       *bucket.Bucket
	segmentBytes int
	writer       string // This process, among the Writers of a head.

	harmlessUntil atomic.Int64 // See [DB.checkAnnounced]. In Unix seconds.

	// The caches are by the name of an object.
	heads   *cache[*head]
	indexes *cache[cachedIndex]
	turns   *cache[time.Time] // When this process may begin its next batch of the head's key.
}

// Open returns the store in the named bucket, which must exist. It creates the store there, unless it finds one. Any
// number of processes may open the same store, also at once.
//
// It fails with [ErrUnsafe] if the bucket would lose inputs. To find that out, it sends five requests, of which two are
// writes that the server must refuse. Before it creates a store, it also tries the server's ETags and races some writes,
// on objects that it removes again.
//
// client keeps its region, endpoint, credentials and checksum settings, and you may go on using it. The store switches off
// the SDK's retries for its own requests, and retries them itself.
func Open(ctx context.Context, client *sdk.Client, bucketName string, config Config) (*DB, error) {
	db, err := newDB(client, bucketName, config)
	if err != nil {
		return nil, fmt.Errorf("s3: Open: %w", err)
	}

	if err := db.check(ctx, config.Existing); err != nil {
		return nil, fmt.Errorf("s3: Open: bucket %q: %w", bucketName, err)
	}
	return db, nil
}

func newDB(client *sdk.Client, bucketName string, config Config) (*DB, error) {
	config, err := config.withDefaults()
	switch {
	case err != nil:
		return nil, err
	case client == nil:
		return nil, errors.New("the client is nil")
	case bucketName == "" || strings.Contains(bucketName, "/") && !strings.HasPrefix(bucketName, "arn:"):
		return nil, errors.New(`give only the bucket's name, such as "ledger", and a folder in Config.Prefix`)
	}

	return &DB{
		bucket:       &bucket.Bucket{Client: client, Name: bucketName, Prefix: config.Prefix, Timeout: config.Timeout},
		segmentBytes: segmentBytes,
		writer:       rand.Text()[:6],
		heads:        newCache[*head](headCacheBytes),
		indexes:      newCache[cachedIndex](config.CacheBytes),
		turns:        newCache[time.Time](turnCacheBytes),
	}, nil
}

// Kind returns the engine of one kind of records, such as "wallets". Give it to outbox.OnEngine, [durable.New] or
// [durable.NewRows]. It sends no request, and panics if [durable.CheckKind] does.
func (d *DB) Kind(name string) durable.Engine {
	durable.CheckKind(name)
	return engine{d, format.FolderOf(name)}
}

// Kinds returns the names of the kinds that have a record, in ascending order.
func (d *DB) Kinds(ctx context.Context) ([]string, error) {
	all, err := d.kindsWithObjects(ctx)
	if err != nil {
		return nil, err
	}

	var kinds []string
	for _, kind := range all {
		keys, _, err := engine{d, format.FolderOf(kind)}.ListKeys(ctx, "")
		if err != nil {
			return nil, err
		}
		if len(keys) > 0 {
			kinds = append(kinds, kind)
		}
	}
	return kinds, nil
}

// kindsWithObjects also has the kinds whose keys are all deleted.
func (d *DB) kindsWithObjects(ctx context.Context) ([]string, error) {
	folders, err := d.bucket.Folders(ctx, format.KindsFolder)
	if err != nil {
		return nil, err
	}

	var kinds []string
	for _, folder := range folders {
		if kind, ok := format.KindOf(folder); ok {
			kinds = append(kinds, kind)
		}
	}

	slices.Sort(kinds)
	return kinds, nil
}
