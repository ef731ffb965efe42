// Package protobuf lets goferry store generated Protobuf messages, which encoding/json cannot read back.
// Copy this file. See docs/recipes.md#protobuf-messages.
package protobuf

import (
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// Proto stores a protobuf message as JSON. The message of a new key's state is nil, so read it with its getters.
type Proto[M proto.Message] struct{ Message M }

// MarshalJSON uses protojson.
func (p Proto[M]) MarshalJSON() ([]byte, error) { return protojson.Marshal(p.Message) }

// UnmarshalJSON uses protojson.
func (p *Proto[M]) UnmarshalJSON(data []byte) error {
	p.Message = p.Message.ProtoReflect().New().Interface().(M)
	return protojson.Unmarshal(data, p.Message)
}
