package mongodb

import (
	"bytes"
	"cmp"
	"context"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/goferry/goferry/internal/store/rowstore"
)

var _ rowstore.Surveyor = engine{}

// maxSurveyedBytes bounds the _ids of a page of ListKeys, so that one request can name all its keys.
const maxSurveyedBytes = 1 << 20

// ListKeys implements [rowstore.Surveyor]. Only the first page takes a barrier, which costs two round trips and a sync
// of the journal. All later reads of this file see what that has seen: see [DB.readRecent].
func (e engine) ListKeys(ctx context.Context, from string) (keys []string, next string, err error) {
	if from == "" {
		if _, err := e.read(ctx, readRequest{p: allShards}); err != nil {
			return nil, "", err
		}
	}

	records, err := findRecent[ref](ctx, e.DB, tagged(e.recordsTag()).where("_id", "$gt", from).only().first(rowstore.MaxSurveyedKeys))
	if err != nil {
		return nil, "", err
	}

	size := 0
	for _, record := range records {
		key, err := record.Partition.key()
		if err != nil {
			return nil, "", err
		}

		keys = append(keys, key)
		size += len(record.ID)
		if len(keys) == rowstore.MaxSurveyedKeys || size >= maxSurveyedBytes {
			return keys, record.ID, nil
		}
	}
	return keys, "", nil
}

// OldestRows implements [rowstore.Surveyor]. Like ListSummaries it uses a join, which can limit each of many ranges to one
// document. It starts from the keys' counters, which are smaller than their records.
func (e engine) OldestRows(ctx context.Context, keys []string, maxBody int) (rows []rowstore.Row, err error) {
	fits := bson.M{"$lte": bson.A{bson.M{"$binarySize": "$body"}, maxBody}}
	stages := []bson.M{
		// The join finds the counter too, which has the seq of the last row. The server parses the join's pipeline again
		// for each key, so the counter is left out afterwards.
		{"$lookup": bson.M{
			"from": e.docs.Name(), "localField": "k", "foreignField": "k", "as": "row",
			"pipeline": []bson.M{{"$match": rowsIndexFilter}, {"$sort": bson.M{"seq": 1}}, {"$limit": 2}},
		}},
		{"$project": bson.M{"row": bson.M{"$first": bson.M{"$filter": bson.M{"input": "$row", "cond": bson.M{"$ne": bson.A{"$$this._id", "$_id"}}}}}}},
		{"$match": bson.M{"row": bson.M{"$exists": true}}},
		{"$replaceWith": "$row"},
		{"$project": bson.M{"k": 1, "seq": 1, "body": bson.M{"$cond": bson.A{fits, "$body", "$$REMOVE"}}}},
	}

	err = e.survey(ctx, e.oneOfEach(keys, partition.rows), stages, func(key string, found bodyDoc) error {
		id, err := found.Doc.Ref.name()
		rows = append(rows, rowstore.Row{Key: key, ID: id, Seq: found.Seq, Body: found.Body})
		return err
	})
	return rows, err
}

// RecordPrefixes implements [rowstore.Surveyor].
func (e engine) RecordPrefixes(ctx context.Context, keys []string) (map[string][]byte, error) {
	settled := e.oneOfEach(keys, partition.record).where("behind", "$ne", true)

	prefixes := make(map[string][]byte, len(keys))
	read := func(body any) error {
		return e.survey(ctx, settled, []bson.M{{"$project": bson.M{"k": 1, "body": body}}}, func(key string, found bodyDoc) error {
			prefixes[key] = bytes.Clone(found.Body[:min(len(found.Body), rowstore.RecordPrefix)])
			return nil
		})
	}

	isShort := bson.M{"$lte": bson.A{bson.M{"$binarySize": "$body"}, rowstore.RecordPrefix}}
	err := read(bson.M{"$cond": bson.A{isShort, "$body", prefixOf("$body", rowstore.RecordPrefix)}})
	if hasCode(err, codeFailedToParse) {
		// Below the feature compatibility version 8.0, the server cannot cut a body.
		err = read("$body")
	}
	return prefixes, err
}

// KeysWithRow implements [rowstore.Surveyor].
func (e engine) KeysWithRow(ctx context.Context, ids map[string]string) (keys []string, err error) {
	var rows []ref
	for key, id := range ids {
		rows = append(rows, e.partition(key).rows().child(id))
	}

	err = e.survey(ctx, among(rows), []bson.M{{"$project": bson.M{"k": 1}}}, func(key string, _ bodyDoc) error {
		keys = append(keys, key)
		return nil
	})
	return keys, err
}

// oneOfEach selects one document of each key.
func (e engine) oneOfEach(keys []string, document func(partition) ref) query {
	refs := make([]ref, len(keys))
	for i, key := range keys {
		refs[i] = document(e.partition(key))
	}
	return among(refs)
}

// survey passes the documents of q through stages, and calls visit with each result and its key.
func (d *DB) survey(ctx context.Context, q query, stages []bson.M, visit func(key string, found bodyDoc) error) error {
	pipeline := append([]bson.M{{"$match": q.filter}}, stages...)

	// A batch that is exactly full would take another round trip.
	opts := options.Aggregate().SetHint(q.index).SetBatchSize(rowstore.MaxSurveyedKeys + 1)

	return d.readRecent(ctx, d.timeout, func(ctx context.Context) error {
		cursor, err := d.docs.Aggregate(ctx, pipeline, opts)
		if err != nil {
			return err
		}
		defer cursor.Close(ctx)

		for cursor.Next(ctx) {
			var found bodyDoc
			decodeErr := cursor.Decode(&found)
			key, keyErr := found.Doc.Ref.Partition.key()
			if err := cmp.Or(decodeErr, keyErr); err != nil {
				return err
			}

			if err := visit(key, found); err != nil {
				return err
			}
		}
		return cursor.Err()
	})
}
