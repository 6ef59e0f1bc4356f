package cmdutil

import "time"

const (
	WatchInterval = time.Second
	// WatchRequestTimeout is the timeout of one poll request. It is longer than the bridge's own database timeout.
	WatchRequestTimeout = 15 * time.Second
	// WatchRetryTimeout is how long a watch retries while the bridge or its database is unavailable.
	WatchRetryTimeout = 5 * time.Minute
)
