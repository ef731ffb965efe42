package jsonvalue

import (
	"cmp"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"unicode"
)

// Name returns the name of a struct's field in JSON.
func Name(f reflect.StructField) string { return cmp.Or(taggedName(f), f.Name) }

// taggedName returns the name that encoding/json takes from the tag of f, or "". The two implementations differ for
// names with unusual characters, and neither reports them.
func taggedName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")

	switch {
	case V2 && strings.ContainsAny(name, "\\'\"`"):
		return leadingIdentifier(name)
	case !V2 && strings.ContainsFunc(name, isInvalidInV1):
		return ""
	}
	return name
}

func isInvalidInV1(r rune) bool {
	return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("!#$%&()*+-./:;<=>?@[]^_{|}~ ", r)
}

// leadingIdentifier returns the identifier with which text begins, or "".
func leadingIdentifier(text string) string {
	for i, r := range text {
		if r != '_' && !unicode.IsLetter(r) && (i == 0 || !unicode.IsNumber(r)) {
			return text[:i]
		}
	}
	return text
}

// hasOption reports whether the tag of f has one of the options.
func hasOption(f reflect.StructField, options ...string) bool {
	_, tagged, _ := strings.Cut(f.Tag.Get("json"), ",")
	for option := range strings.SplitSeq(tagged, ",") {
		if slices.Contains(options, option) {
			return true
		}
	}
	return false
}

// Matches reports whether encoding/json reads the member of an object with this name into f.
func Matches(f reflect.StructField, member string) bool {
	if V2 && hasOption(f, "case:strict") {
		return member == Name(f)
	}
	return strings.EqualFold(member, Name(f))
}

// Embedded returns the type of f, without a pointer, if encoding/json writes its members as members of the struct
// that has f. Otherwise it returns nil. The methods of that type are not called.
//
// The type is a struct. If [V2] is set, the tag option embed also makes it a map or a json.RawMessage, which gets
// the members that match no field.
func Embedded(f reflect.StructField) reflect.Type {
	byTag := f.IsExported() && hasOption(f, embedOptions...)
	if !f.Anonymous && !byTag || taggedName(f) != "" {
		return nil
	}

	t := f.Type
	if t.Kind() == reflect.Pointer && t.Name() == "" {
		t = t.Elem()
	}

	isPlainMap := t.Kind() == reflect.Map && t.Key().Kind() == reflect.String && !hasAny(t.Key(), hooks)
	if t.Kind() == reflect.Struct || byTag && (isPlainMap || t == reflect.TypeFor[json.RawMessage]()) {
		return t
	}
	return nil
}
