package mongodb

import "go.mongodb.org/mongo-driver/v2/mongo/writeconcern"

// UseW1 makes d acknowledge transactions that only the primary has.
func (d *DB) UseW1() { d.concern = writeconcern.W1() }
