package stores

import (
	"context"
	"errors"
	"fmt"

	"github.com/goferry/goferry/backends/s3"
	"github.com/goferry/goferry/cmd/ferryctl/internal/folder"
)

// CheckBucket fails unless address names a store that has [Store.Backup]. It opens nothing.
func CheckBucket(address string) error {
	address, _, err := resolve(address)
	if err == nil && schemeOf(address) != "s3" {
		return errors.New("STORE must be an s3:// store. A database has its own commands for backups: see docs/restoring.md")
	}
	return err
}

// saver is the argument of [s3.DB.Backup].
type saver = func(name string, content []byte) error

// backUp is [Store.Backup].
func backUp(ctx context.Context, db *s3.DB, target string, saved func(name string, size int)) (err error) {
	target, hidden, err := resolve(target)
	if err != nil {
		return err
	}

	save, closeTarget, err := openTarget(ctx, db, target)
	if err != nil {
		return fmt.Errorf("nothing was saved: %w", hidden.hide(err))
	}
	defer func() { err = errors.Join(err, closeTarget()) }()

	err = db.Backup(ctx, func(name string, content []byte) error {
		if err := save(name, content); err != nil {
			return hidden.hide(err)
		}

		saved(name, len(content))
		return nil
	})
	if err == nil {
		return nil
	}

	if ctx.Err() != nil { // err would blame the key at which the backup has stopped.
		err = fmt.Errorf("interrupted: %w", ctx.Err())
	}
	return fmt.Errorf("%w\nThe backup is unfinished, and must not be restored. The next one needs an empty TARGET", err)
}

func openTarget(ctx context.Context, db *s3.DB, target string) (save saver, closeTarget func() error, err error) {
	scheme := schemeOf(target)
	if scheme == "s3" {
		save, err = openPrefix(ctx, db, target)
		return save, func() error { return nil }, err
	}

	if scheme != "sqlite" || checkPath(target) != nil {
		return nil, nil, errors.New("TARGET must be s3://BUCKET/PREFIX, or a folder whose name has no = and does not resemble a URL")
	}

	files, err := folder.Create(target)
	if err != nil {
		return nil, nil, err
	}
	return files.Save, files.Close, nil
}

func openPrefix(ctx context.Context, db *s3.DB, address string) (saver, error) {
	parsed, client, err := connectS3(ctx, address)
	if err != nil {
		return nil, err
	}
	if !parsed.hasPrefix { // A restore from that address would copy the whole bucket.
		return nil, errors.New("TARGET needs a prefix, as in s3://backups/ledger/monday")
	}
	return db.BackupTarget(ctx, client, parsed.bucket, parsed.prefix)
}
