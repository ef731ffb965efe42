//go:build !goexperiment.jsonv2 || !go1.27

package codec_test

// v2Kinds are the types that only Go 1.27 can marshal.
var v2Kinds []kind
