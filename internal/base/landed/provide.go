package landed

// OnProvide sees the environment and the Project with which the pipeline of a fold is provided.
type OnProvide[R any] func(env R, project any)

// SetOnProvide gives write that function, which may be nil.
func SetOnProvide[R any, ID comparable, S any](write Holder[R, ID, S], onProvide OnProvide[R]) {
	write.landedSlot().onProvide = onProvide
}

// NoteProvide calls the [OnProvide] of write, if it has one.
func NoteProvide[R any, ID comparable, S any](write Holder[R, ID, S], env R, project any) {
	if onProvide := write.landedSlot().onProvide; onProvide != nil {
		onProvide(env, project)
	}
}
