package s3

import (
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
)

// MaxValueBytes is the limit of a body, a view or a row.
const MaxValueBytes = maxValueBytes

// Unchecked is [Open] without its requests.
func Unchecked(client *sdk.Client, bucketName string, config Config) (*DB, error) {
	return newDB(client, bucketName, config)
}

// WithSegmentsOf makes d seal a tail of so many bytes. Call it before d is used.
func (d *DB) WithSegmentsOf(bytes int) *DB {
	d.segmentBytes = bytes
	return d
}

// CreationRaces is how often [Open] races writes before it creates a store.
const CreationRaces = creationRaces
