package landed

// OnProvide sees the environment with which the pipeline of a fold is provided. pipeline points to the copy of the
// projected.ProjectedWrite that will run, which OnProvide may change. Its error refuses the two.
type OnProvide[R any] func(env R, pipeline any) error

// SetOnProvide gives write that function, which may be nil.
func SetOnProvide[R any, ID comparable, S any](write Holder[R, ID, S], onProvide OnProvide[R]) {
	write.landedSlot().onProvide = onProvide
}

// RunOnProvide runs the [OnProvide] of write, if it has one.
func RunOnProvide[R any, ID comparable, S any](write Holder[R, ID, S], env R, pipeline any) error {
	if onProvide := write.landedSlot().onProvide; onProvide != nil {
		return onProvide(env, pipeline)
	}
	return nil
}
