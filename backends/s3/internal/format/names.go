package format

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// The names of a store's objects begin with its prefix, which is left out here:
//
//	format                                     the declaration
//	kinds/KIND/heads/NAME                      the head of a key
//	kinds/KIND/pending/NAME/LIFE-VERSION       a marker, which is empty
//	kinds/KIND/parts/NAME/LIFE-VERSION-ID      a segment or an index
const (
	// DeclarationName is the object that says which format the others have.
	DeclarationName = "format"
	// KindsFolder has a folder for each kind.
	KindsFolder = "kinds/"
)

// Kind is the folder of a kind. It ends in a slash.
type Kind string

// FolderOf returns the folder of the kind with this name.
func FolderOf(kind string) Kind { return Kind(KindsFolder + escape(kind) + "/") }

var escapedKind = regexp.MustCompile(`^(?:[A-Za-z0-9_-]|!2e){1,64}$`)

// KindOf returns the kind that has this folder in [KindsFolder]. It fails for a folder of another program.
func KindOf(folder string) (kind string, ok bool) {
	return strings.ReplaceAll(folder, "!2e", "."), escapedKind.MatchString(folder)
}

// Heads returns the folder that has the head of each key.
func (k Kind) Heads() string { return string(k) + "heads/" }

// Markers returns the folder that has a folder for each key with markers.
func (k Kind) Markers() string { return string(k) + "pending/" }

// Parts returns the folder that has a folder for each key with parts.
func (k Kind) Parts() string { return string(k) + "parts/" }

// Key is the place of one key's objects.
type Key struct {
	Kind Kind
	Name string // from [NameOf]
}

// Head returns the name of the key's head.
func (k Key) Head() string { return k.Kind.Heads() + k.Name }

// Markers returns the folder of the key's markers.
func (k Key) Markers() string { return k.Kind.Markers() + k.Name + "/" }

// Parts returns the folder of the key's parts.
func (k Key) Parts() string { return k.Kind.Parts() + k.Name + "/" }

// Marker returns the name of a marker.
func (k Key) Marker(origin Origin) string { return k.Markers() + origin.String() }

// Part returns the name of a part of the head with this life.
func (k Key) Part(life string, p Part) string {
	return k.Parts() + Origin{life, p.Version}.String() + "-" + p.ID
}

// Child returns the name of a marker or a part of the key.
func (k Key) Child(c Child) string {
	if c.ID == "" {
		return k.Marker(c.Origin)
	}
	return k.Part(c.Origin.Life, Part{Version: c.Origin.Version, ID: c.ID})
}

// Origin is the head from which a marker or a part was made. Only a write that replaces this very head can adopt it.
type Origin struct {
	Life    string
	Version uint64
}

func (o Origin) String() string { return o.Life + "-" + strconv.FormatUint(o.Version, 10) }

var childName = regexp.MustCompile(`^([\w!-]+)/([A-Z2-7]+)-([1-9]\d*)(?:-([A-Z2-7]+))?$`)

// Child is a marker or a part, as its name describes it.
type Child struct {
	Name   string // of its key
	Origin Origin
	ID     string // empty for a marker
}

// ChildOf parses a name in the folder of a kind's markers or parts. It fails for an object of another program.
func ChildOf(name string) (child Child, ok bool) {
	match := childName.FindStringSubmatch(name)
	if match == nil {
		return Child{}, false
	}

	version, err := strconv.ParseUint(match[3], 10, 64)
	return Child{Name: match[1], Origin: Origin{match[2], version}, ID: match[4]}, err == nil
}

const (
	// maxNameBytes suits the servers that keep objects in files, whose names have at most 255 bytes.
	maxNameBytes = 200
	hashedPrefix = "!!"
)

// NameOf returns what stands for key in the names of objects.
func NameOf(key string) string {
	if len(key) > 0 && len(key) <= maxNameBytes {
		name := escape(key)
		if len(name) <= maxNameBytes {
			return name
		}
	}
	return fmt.Sprintf("%s%x", hashedPrefix, sha256.Sum256([]byte(key)))
}

var hashedName = regexp.MustCompile(`^` + hashedPrefix + `[0-9a-f]{64}$`)

// IsHashed reports whether name stands for a key that only its head can tell.
func IsHashed(name string) bool { return hashedName.MatchString(name) }

// KeyOf reverses [NameOf]. It fails for a hashed name, and for an object of another program.
func KeyOf(name string) (key string, ok bool) {
	key, err := strconv.Unquote(`"` + strings.ReplaceAll(name, "!", `\x`) + `"`)
	return key, err == nil && NameOf(key) == name
}

// escape leaves only characters that no server, proxy or file system interprets.
func escape(text string) string {
	name := make([]byte, 0, len(text))
	for _, c := range []byte(text) {
		switch {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '-', c == '_':
			name = append(name, c)
		default:
			name = fmt.Appendf(name, "!%02x", c)
		}
	}
	return string(name)
}
