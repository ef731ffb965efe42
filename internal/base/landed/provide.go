package landed

// OnProvide sees the environment and the Project with which the pipeline of a fold is provided. Its error refuses them.
type OnProvide[R any] func(env R, project any) error

// SetOnProvide gives write that function, which may be nil.
func SetOnProvide[R any, ID comparable, S any](write Holder[R, ID, S], onProvide OnProvide[R]) {
	write.landedSlot().onProvide = onProvide
}

// CheckProvide returns the error of the [OnProvide] of write, if it has one.
func CheckProvide[R any, ID comparable, S any](write Holder[R, ID, S], env R, project any) error {
	if onProvide := write.landedSlot().onProvide; onProvide != nil {
		return onProvide(env, project)
	}
	return nil
}
