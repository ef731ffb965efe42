package store

// Digest is a hash of a sequence.
type Digest uint64

// Add adds a number to the sequence.
func (d *Digest) Add(x uint64) {
	h := (uint64(*d) ^ (x + 1)) * 0x9E3779B97F4A7C15
	*d = Digest(h ^ h>>29)
}

// Text adds the bytes of s.
func (d *Digest) Text(s string) {
	for _, b := range []byte(s) {
		d.Add(uint64(b))
	}
}

// IDs adds identities and their number.
func (d *Digest) IDs(ids []ID) {
	d.Add(uint64(len(ids)))
	for _, id := range ids {
		d.Add(uint64(id))
	}
}

// Record adds a record.
func (d *Digest) Record(r Record) {
	d.Add(uint64(r.Version)<<8 | uint64(r.Marker))
	d.IDs(r.Log)
}

// Digest returns the hash of a request with its arguments.
func (r Request) Digest() (d Digest) {
	d.Add(uint64(r.Op))
	d.Text(r.Key)
	d.Add(uint64(r.Row))
	d.Record(r.Held)
	d.IDs(r.Log)
	return d
}
