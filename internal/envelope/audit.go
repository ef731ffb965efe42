package envelope

// ViewOf gives package audit the named view of a goferry.Definition, and the function that decodes
// its rows: a func(key string, rows []Row) ([]goferry.Entry[E], error). Package goferry sets it,
// which keeps envelopes out of its API. A variable cannot have type parameters, hence the anys.
var ViewOf func(definition any, name string) (view View, decode any, err error)
