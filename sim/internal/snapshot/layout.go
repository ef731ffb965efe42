package snapshot

import (
	"reflect"
	"strings"
	"sync"

	"github.com/goferry/goferry/internal/base/jsonvalue"
)

// layout says what a snapshot records of a type.
type layout struct {
	marshals  bool
	isMessage bool

	fields   []reflect.StructField
	exported []reflect.StructField // Those of fields that are exported.
}

var layouts sync.Map // from reflect.Type to *layout

func layoutOf(t reflect.Type) *layout {
	if known, ok := layouts.Load(t); ok {
		return known.(*layout)
	}

	l := &layout{
		marshals:  jsonvalue.MethodOf(t, true) != jsonvalue.NoMethod,
		isMessage: reflect.PointerTo(t).Implements(reflect.TypeFor[message]()),
	}
	if t.Kind() == reflect.Struct && !strings.HasPrefix(t.PkgPath(), protobufRuntime) {
		for field := range t.Fields() {
			l.add(field)
		}
	}

	layouts.Store(t, l)
	return l
}

func (l *layout) add(field reflect.StructField) {
	switch {
	case l.isMessage && isMessageCache(field):
	case field.IsExported():
		l.fields = append(l.fields, field)
		l.exported = append(l.exported, field)
	case field.Tag.Get("json") != "-":
		l.fields = append(l.fields, field)
	}
}

// message is implemented by the types of every protobuf generator.
type message interface{ ProtoMessage() }

// protobufRuntime has the descriptors to which messages point. They are large, and are filled on first use.
const protobufRuntime = "google.golang.org/protobuf/internal/"

// isMessageCache does not hold for all unexported fields, because protobuf's opaque API keeps the data in such fields.
func isMessageCache(field reflect.StructField) bool {
	return field.Type.Name() == "MessageState" || field.Name == "sizeCache" || field.Name == "XXX_sizecache"
}
