package mongodb

import (
	"context"
	"crypto/md5"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"sort"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/readconcern"
)

// placement maps keys to shards. It lists the ranges of the hashed shard key, in order. It only decides
// which keys share requests. If it is wrong, mongos sends a request to several shards, which is slower but correct.
type placement []hashRange

// hashRange is a range of hashes, which ends where the next one begins.
type hashRange struct {
	from  int64
	name  string // The name of the shard, or a placeholder if the ranges are guessed.
	shard *shard
}

const (
	// placementInterval is the time between two reads of the placement in a busy DB. An idle one does not read it.
	placementInterval = 10 * time.Second
	// unknownShards is the number of ranges that are assumed until the placement has been read.
	unknownShards = 16
)

// hash returns the value of p in a hashed index: the first eight bytes of the MD5 of a seed, a type and the BSON string.
func (p partition) hash() int64 {
	const seed, stringType = 0, 15
	var input []byte
	for _, n := range []uint32{seed, stringType, uint32(len(p) + 1)} {
		input = binary.LittleEndian.AppendUint32(input, n)
	}

	sum := md5.Sum(append(append(input, p...), 0))
	return int64(binary.LittleEndian.Uint64(sum[:]))
}

// shardOf returns the shard whose groups serve p.
func (d *DB) shardOf(p partition) *shard {
	if !d.sharded || p == allShards {
		return d.cluster
	}
	d.placementRefresh.request()

	ranges := *d.placement.Load()
	hash := p.hash()
	i := sort.Search(len(ranges)-1, func(i int) bool { return ranges[i+1].from > hash })
	return ranges[i].shard
}

// followPlacement reads the placement now, and again while it is in use.
func (d *DB) followPlacement(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, sharedTimeout) // A process must be able to start while a shard is down.
	defer cancel()

	d.refreshPlacement(ctx)
	if d.placement.Load() == nil {
		d.setPlacement(equalRanges(unknownShards))
	}

	d.placementRefresh = d.startChore(placementInterval, d.refreshPlacement)
}

// refreshPlacement reads the ranges, or guesses them if the user may not read them or there are none. After any other
// error it keeps the old placement.
func (d *DB) refreshPlacement(ctx context.Context) {
	ranges, err := d.readRanges(withoutSession(ctx))
	if isDenied(err) || errors.Is(err, mongo.ErrNoDocuments) {
		ranges, err = d.guessRanges(withoutSession(ctx))
	}
	if err == nil && len(ranges) > 0 {
		d.setPlacement(ranges)
	}
}

// setPlacement makes ranges the current placement, and starts the groups of any shard that is new.
func (d *DB) setPlacement(ranges placement) {
	for i, r := range ranges {
		if d.shards[r.name] == nil {
			d.shards[r.name] = d.newShard(shardSlots)
		}
		ranges[i].shard = d.shards[r.name]
	}
	d.placement.Store(&ranges)
}

// readRanges returns the ranges that the cluster has recorded. It needs the right to read the config database.
func (d *DB) readRanges(ctx context.Context) (ranges placement, err error) {
	config := d.ownDatabase("config", readconcern.Majority())
	collection, err := config.Collection("collections").FindOne(ctx, bson.M{"_id": d.namespace()}).Raw()
	if err != nil {
		return nil, err
	}

	cursor, err := config.Collection("chunks").Find(ctx, bson.M{"uuid": collection.Lookup("uuid")},
		options.Find().SetSort(bson.M{"min": 1}).SetProjection(bson.M{"min": 1, "shard": 1}))
	if err != nil {
		return nil, err
	}
	defer cursor.Close(ctx)

	for cursor.Next(ctx) {
		from, _ := cursor.Current.Lookup("min", "k").Int64OK() // The first is MinKey, and is never compared.
		name, ok := cursor.Current.Lookup("shard").StringValueOK()
		if !ok {
			return nil, errors.New("config.chunks has an unknown format")
		}
		ranges = append(ranges, hashRange{from: from, name: name})
	}
	return ranges, cursor.Err()
}

// guessRanges assumes one equal range for each shard that has the collection, which is what
// shardCollection creates. Any user who may read the collection can count those.
func (d *DB) guessRanges(ctx context.Context) (placement, error) {
	docs := d.ownDatabase(d.database.Name(), readconcern.Local()).Collection(d.docs.Name())
	cursor, err := docs.Aggregate(ctx, []bson.M{{"$collStats": bson.M{"count": bson.M{}}}})
	if err != nil {
		return nil, err
	}

	var shards []bson.Raw
	err = cursor.All(ctx, &shards)
	return equalRanges(len(shards)), err
}

// equalRanges divides all hashes into n ranges of equal size.
func equalRanges(n int) (ranges placement) {
	for i := range uint64(n) {
		ranges = append(ranges, hashRange{from: math.MinInt64 + int64(i*(math.MaxUint64/uint64(n))), name: fmt.Sprint("range ", i)})
	}
	return ranges
}
