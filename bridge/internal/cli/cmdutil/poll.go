package cmdutil

import "time"

const (
	WatchInterval = time.Second
	// WatchRequestTimeout limits one poll. It is longer than the bridge waits for its database.
	WatchRequestTimeout = 15 * time.Second
	// WatchRetryTimeout is how long a watch retries while the bridge or its database is unavailable.
	WatchRetryTimeout = 5 * time.Minute
)
