package envelope

import (
	"encoding/json"
	"errors"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/backends/durable"
)

// Codecs returns the codecs of a store of envelopes. They write what encoding/json would, but that
// parses each nested [JSON] again, which costs more than encoding it did. So each JSON must be valid
// and compact, as a codec's output is. Anything else that would not be decoded unchanged is an error.
func Codecs() durable.LogCodecs[string, Head, string, *Entry] {
	return durable.LogCodecs[string, Head, string, *Entry]{
		States:  codec.Codec[Head, []byte]{Encode: encodeHead, Decode: decodeHead},
		Entries: codec.Codec[*Entry, []byte]{Encode: encodeEntry, Decode: decodeEntry},
	}
}

var errMalformed = errors.New("envelope: a value is missing, or text is not UTF-8")

func encodeHead(h Head) ([]byte, error) {
	if h.State == "" || h.Previous.State == "" && h.Previous != (Snapshot{}) {
		return nil, errMalformed
	}
	b := make(buffer, 0, 32+len(h.State)+len(h.Previous.State))
	b = b.number(`{"version":`, int64(h.Version)).raw(`,"state":`).raw(h.State)
	if p := h.Previous; p != (Snapshot{}) {
		b = b.number(`,"previous":{"version":`, int64(p.Version)).number(`,"offset":`, p.Offset)
		b = b.raw(`,"state":`).raw(p.State).raw("}")
	}
	if h.Start != 0 {
		b = b.number(`,"start":`, h.Start)
	}
	if h.Deleted {
		b = b.raw(`,"deleted":true`)
	}
	return b.raw("}"), nil
}

func encodeEntry(e *Entry) ([]byte, error) {
	if !e.wellFormed() {
		return nil, errMalformed
	}
	b := make(buffer, 0, 128).number(`{"time":`, e.Time).text(`,"from":`, e.From).command(e.Command)
	b = list(b, `,"events":`, e.Events, buffer.value)
	b = b.text(`,"rejection":`, e.Rejection).text(`,"detail":`, e.Detail)
	if b = list(b, `,"messages":`, e.Messages, buffer.message); e.Metadata != "" {
		b = b.raw(`,"metadata":`).raw(e.Metadata)
	}
	b = list(b, `,"routes":`, e.Routes, buffer.quote)
	b = list(b, `,"sends":`, e.Sends, buffer.send)
	if e.Unused {
		b = b.raw(`,"unused":true`)
	}
	return b.raw("}"), nil
}

func (e *Entry) wellFormed() bool {
	ok := utf8.ValidString(e.From) && utf8.ValidString(e.Rejection) && utf8.ValidString(e.Detail)
	for _, m := range e.Messages {
		ok = ok && utf8.ValidString(m.To)
	}
	for _, s := range e.Sends {
		ok = ok && utf8.ValidString(s.To)
	}
	e.eachValue(func(v *Value) { ok = ok && v.Data != "" && utf8.ValidString(v.Type) })
	return ok
}

// buffer is JSON under construction. Empty text, commands and lists are omitted with their prefix.
type buffer []byte

func (b buffer) raw(j JSON) buffer { return append(b, j...) }

func (b buffer) number(prefix JSON, n int64) buffer { return strconv.AppendInt(b.raw(prefix), n, 10) }

func (b buffer) text(prefix JSON, s string) buffer {
	if s == "" {
		return b
	}
	return b.raw(prefix).quote(s)
}

func (b buffer) quote(s string) buffer {
	if !strings.ContainsFunc(s, mayNeedEscape) {
		return b.raw(`"`).raw(JSON(s)).raw(`"`)
	}
	quoted, _ := json.Marshal(s) // It cannot fail for a string.
	return append(b, quoted...)
}

func mayNeedEscape(r rune) bool { return r < ' ' || r > '~' || strings.ContainsRune(`"\<>&`, r) }

func (b buffer) value(v Value) buffer {
	if b = b.raw("{"); v.Type != "" {
		b = b.text(`"type":`, v.Type).raw(",")
	}
	return b.raw(`"data":`).raw(v.Data).raw("}")
}

func (b buffer) command(v Value) buffer {
	if v.Data == "" {
		return b
	}
	return b.raw(`,"command":`).value(v)
}

func (b buffer) message(m Message) buffer {
	b = b.raw(`{"to":`).quote(m.To).command(m.Command)
	return list(b, `,"compensation":`, m.Compensation, buffer.value).raw("}")
}

func (b buffer) send(s Send) buffer {
	if b = b.raw(`{"route":`).quote(s.Route).raw(`,"service":`).quote(s.Service).raw(`,"to":`).quote(s.To); s.Due != 0 {
		b = b.number(`,"due":`, s.Due)
	}
	b = list(b.command(s.Command), `,"ifAccepted":`, s.IfAccepted, buffer.value)
	return list(b, `,"ifRejected":`, s.IfRejected, buffer.value).raw("}")
}

func list[T any](b buffer, prefix JSON, items []T, add func(buffer, T) buffer) buffer {
	if len(items) == 0 {
		return b
	}
	b = add(b.raw(prefix).raw("["), items[0])
	for _, item := range items[1:] {
		b = add(b.raw(","), item)
	}
	return b.raw("]")
}
