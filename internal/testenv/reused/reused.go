// Package reused makes strings whose memory is overwritten later, as Fiber and fasthttp do with those of a request.
package reused

import "unsafe"

// Request is the memory of one request. The zero value is ready for use. It is not safe for concurrent use.
type Request struct {
	buffers [][]byte
}

// String returns a string that equals text until [Request.End] is called.
func (r *Request) String(text string) string {
	buffer := []byte(text)
	r.buffers = append(r.buffers, buffer)
	return unsafe.String(unsafe.SliceData(buffer), len(buffer))
}

// End overwrites every string that r has returned.
func (r *Request) End() {
	for _, buffer := range r.buffers {
		for i := range buffer {
			buffer[i] = '#'
		}
	}
	r.buffers = nil
}
