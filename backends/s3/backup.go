package s3

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goferry/goferry/backends/s3/internal/bucket"
	"github.com/goferry/goferry/backends/s3/internal/format"
	"github.com/goferry/goferry/schedule"
)

// Backup passes the objects of a copy of the store to save. Under any prefix, those objects are a store that has each key
// as it was at one moment of the call. That also holds beside writers, Expire, Delete and [DB.Clean]. Backup only reads,
// and fails if a key is damaged.
//
// It calls save concurrently, once for each object, with a name that lacks the prefix. The object "format" comes last, after
// all other calls have succeeded, so [Open] refuses an unfinished backup. A restore must write that object last too.
//
// The command ferryctl backup saves to a folder, or to a [DB.BackupTarget]. It takes a GET for each key and each part.
func (d *DB) Backup(ctx context.Context, save func(name string, content []byte) error) error {
	b := &backup{save: save, partSlots: make(chan struct{}, bucket.AtOnce)}

	if err := b.run(ctx, d); err != nil {
		return fmt.Errorf("s3: Backup: %w", err)
	}
	return nil
}

// backup is one call of [DB.Backup].
//
// A key that a backup lacks looks new after a restore, so no single answer of the server may leave one out. The backup
// therefore asks for each listing twice, and believes that a head is absent only when the listing no longer has it.
type backup struct {
	save func(name string, content []byte) error

	// partSlots bounds the parts that all keys together have in memory.
	partSlots chan struct{}
}

func (b *backup) run(ctx context.Context, d *DB) error {
	var kinds []string
	for range 2 {
		listed, err := d.kindsWithObjects(ctx)
		if err != nil {
			return err
		}
		kinds = append(kinds, listed...)
	}
	slices.Sort(kinds)

	for _, kind := range slices.Compact(kinds) {
		k := &kindBackup{backup: b, engine: engine{d, format.FolderOf(kind)}, keys: map[string]*keyBackup{}}

		err := bucket.EachPage(func(from string) (string, error) { return k.copyPage(ctx, from) })
		if err != nil {
			return fmt.Errorf("kind %q: %w", kind, err)
		}
	}
	return b.save(format.DeclarationName, []byte(format.Declaration))
}

// kindBackup copies the keys of one kind.
type kindBackup struct {
	*backup
	engine engine

	// keys are those that a listing may still show, by name. New keys can push one that is saved to the next page.
	keys map[string]*keyBackup
}

// maxAbsences is how often a backup reads a listed head that the server calls absent, a second apart.
const maxAbsences = 8

var errListedButAbsent = errors.New("the server lists this head but calls it absent, as S3 can for 15 minutes after versioning is enabled")

// copyPage copies the keys of one page of heads. It lists the page until two listings in a row agree whether another
// page follows, and every head of the latest has been read.
func (k *kindBackup) copyPage(ctx context.Context, from string) (next string, err error) {
	for listings := 1; ; listings++ {
		wasLast := next == ""

		var page []*keyBackup
		page, next, err = k.list(ctx, from)
		if err != nil {
			return "", err
		}
		if err := bucket.Each(page, func(key *keyBackup) error { return key.copy(ctx) }); err != nil {
			return "", err
		}

		absent := slices.IndexFunc(page, func(key *keyBackup) bool { return key.wasAbsent })
		switch {
		case listings == 1:
		case absent >= 0 && listings >= maxAbsences:
			return "", page[absent].blame(nil, errListedButAbsent)
		case absent >= 0:
			_ = schedule.Sleep(ctx, time.Second) // The next listing fails if ctx has ended.
		case wasLast == (next == ""):
			for _, key := range page {
				delete(k.keys, key.names.Name)
			}
			return next, nil
		}
	}
}

// list returns each key of one page of heads once.
func (k *kindBackup) list(ctx context.Context, from string) (page []*keyBackup, next string, err error) {
	listed, next, err := k.engine.db.bucket.List(ctx, k.engine.kind.Heads(), from)
	if err != nil {
		return nil, "", err
	}

	for _, object := range listed {
		_, isPlain := format.KeyOf(object.Name)
		if !isPlain && !format.IsHashed(object.Name) {
			continue
		}

		key := k.keys[object.Name]
		if key == nil {
			key = &keyBackup{backup: k.backup, objects: k.engine.named(object.Name), lacks: map[string]format.Gone{}}
			k.keys[object.Name] = key
		}
		if !slices.Contains(page, key) {
			page = append(page, key)
		}
	}
	return page, next, nil
}
