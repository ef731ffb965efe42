package jsonvalue

// Part is a part of a value that codec.JSON has accepted, such as the field of a row that goes into a column of type jsonb.
// The Encode of codec.JSON[Part] writes the target of Pointer as it does within that value, and checks nothing again. A codec
// for any would not do, because it refuses what an any cannot hold, such as a large int64.
type Part struct{ Pointer any }
