package call

// NotStarted returns an error that lets Clouddriver retry the command, usually because it changed nothing.
func NotStarted(err error) error { return &notStartedError{err} }

type notStartedError struct{ error }

func (*notStartedError) NotStarted() bool { return true }
