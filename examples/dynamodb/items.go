package main

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/outbox"
)

// item is a record or a row. Those of one account share a partition key:
//
//	pk           sk       other attributes
//	account#ann  record   etag, body, and pending while rows wait in it
//	account#ann  line#p1  number, cents, balance, memo
type item = map[string]types.AttributeValue

// DynamoDB rejects an empty key attribute. With these prefixes, an account may be empty.
const (
	keyPrefix = "account#"
	idPrefix  = "line#"
)

// The limits follow from DynamoDB's. They are checked here, because it reports all of them, and
// faults of the table too, as a ValidationException.
const (
	maxKey  = 2048 - len(keyPrefix)
	maxID   = 1024 - len(idPrefix)
	maxBody = 390 << 10 // An item holds 400 KiB, including its other attributes.
)

// checkKeys returns a permanent error if DynamoDB cannot store key or one of ids.
func checkKeys(key string, ids ...string) error {
	err := checkText("the account", key, maxKey)
	for _, id := range ids {
		err = cmp.Or(err, checkText("an ID", id, maxID))
	}
	return err
}

func checkText(what, s string, limit int) error {
	switch {
	case len(s) > limit:
		return fmt.Errorf("%w: %s has %d bytes, and the limit is %d", backends.ErrTooLarge, what, len(s), limit)
	case !utf8.ValidString(s): // The SDK would replace the bad bytes, so that two keys could share an item.
		return fmt.Errorf("%w: %s is not UTF-8", backends.ErrInvalid, what)
	}
	return nil
}

func recordKey(key string) item  { return item{"pk": text(keyPrefix + key), "sk": text("record")} }
func rowKey(key, id string) item { return item{"pk": text(keyPrefix + key), "sk": text(idPrefix + id)} }

func rowKeys(key string, ids []string) []item {
	keys := make([]item, len(ids))
	for i, id := range ids {
		keys[i] = rowKey(key, id)
	}
	return keys
}

func encodeRecord(key, token string, body []byte, pending bool) item {
	record := recordKey(key)
	record["etag"] = text(token)
	record["body"] = text(string(body))
	if pending {
		// Only items with this attribute are in the index. A constant would put them all into one partition.
		record["pending"] = record["pk"]
	}
	return record
}

func encodeRow(key string, entry outbox.Entry[line]) item {
	row := rowKey(key, entry.ID)
	row["number"] = number(entry.Row.Number)
	row["cents"] = number(entry.Row.Cents)
	row["balance"] = number(entry.Row.Balance)
	row["memo"] = text(entry.Row.Memo)
	return row
}

func decodeKey(record item) (string, error) {
	d := decoder{item: record}
	key := strings.TrimPrefix(d.text("pk"), keyPrefix)
	return key, d.err
}

func decodeRecord(record item) (body []byte, token string, err error) {
	d := decoder{item: record}
	body, token = []byte(d.text("body")), d.text("etag")
	return body, token, d.err
}

// decodeRows adds rows to lines, by ID.
func decodeRows(rows []item, lines map[string]line) error {
	for _, row := range rows {
		d := decoder{item: row}
		id := strings.TrimPrefix(d.text("sk"), idPrefix)
		lines[id] = line{Number: d.number("number"), Cents: d.number("cents"), Balance: d.number("balance"), Memo: d.text("memo")}
		if d.err != nil {
			return d.err
		}
	}
	return nil
}

func text(s string) types.AttributeValue { return &types.AttributeValueMemberS{Value: s} }

func number(n int64) types.AttributeValue {
	return &types.AttributeValueMemberN{Value: strconv.FormatInt(n, 10)}
}

// decoder reads the attributes of an item. Its error names one that is missing or wrong, but not its value.
type decoder struct {
	item item
	err  error
}

func (d *decoder) text(name string) string {
	if s, ok := d.item[name].(*types.AttributeValueMemberS); ok {
		return s.Value
	}
	d.err = fmt.Errorf("%w: the attribute %s is not a string", backends.ErrUndecodable, name)
	return ""
}

func (d *decoder) number(name string) int64 {
	if digits, ok := d.item[name].(*types.AttributeValueMemberN); ok {
		if n, err := strconv.ParseInt(digits.Value, 10, 64); err == nil {
			return n
		}
	}
	d.err = fmt.Errorf("%w: the attribute %s is not an integer", backends.ErrUndecodable, name)
	return 0
}
