package cluster

import (
	"time"
)

// timingConfig holds the delays and timeouts of watches. Tests shorten them.
type timingConfig struct {
	// retryDelay and maxRetryDelay are the initial and maximum backoff after a failure.
	retryDelay, maxRetryDelay time.Duration
	// denialGracePeriod is how long a kind must stay forbidden before it is dropped. A starting API server briefly
	// forbids everything until it has loaded its roles.
	denialGracePeriod time.Duration
	// denialRetryInterval is the longest wait before a forbidden kind or namespace is retried.
	denialRetryInterval time.Duration
	// failureReportDelay is how long a list or watch must keep failing before the failure is reported.
	failureReportDelay time.Duration
	// watchRecoveryDelay is how long a watch without events must stay open to end an earlier failure. The start of the
	// response proves too little, because the first event can be an error.
	watchRecoveryDelay time.Duration
	// slowListDelay is how long other lists of the account wait for a list request that gets no response.
	slowListDelay time.Duration
	// debounceDelay is the wait after a CRD event or a change of the cluster info, because both arrive in bursts.
	debounceDelay time.Duration
	// rediscoverInterval is how often discovery runs when nothing triggers it.
	rediscoverInterval time.Duration
	// discoveryCheckInterval is how often to check whether the kinds or the version of the API server have changed.
	discoveryCheckInterval time.Duration
	// listSlotTimeout limits how long a list waits for the concurrency limit that all accounts share. After the
	// timeout, the list starts anyway, so that slow accounts cannot block other accounts.
	listSlotTimeout time.Duration
	// watchCheckInterval is how often each watch is checked against the cluster, or 0 for never.
	// watchCheckGracePeriod is how long a check waits for a watch to deliver a change that the list has shown.
	watchCheckInterval, watchCheckGracePeriod time.Duration
	// relistFailureDelay is how long a relist that a user requested waits for a failing kind to recover.
	relistFailureDelay time.Duration
	// eventTTL is how long Events are cached.
	eventTTL time.Duration
	// refillDelay applies to a kind with more resources than its cacheQuota allows. It is the wait between the removal
	// of a cached resource and the relist that finds a replacement.
	refillDelay time.Duration
	// identityCheckInterval is how often to check whether the cluster was replaced. In an idle account, that
	// request also reveals revoked credentials, which the API server caches for another ten seconds.
	identityCheckInterval time.Duration
	// authCheckDelay is the wait between two checks of the credentials. The wait grows to maxAuthCheckDelay while the
	// API server rejects the credentials.
	authCheckDelay, maxAuthCheckDelay time.Duration
	// catchUpTimeout is how long a watch may take to reach the API server's revision before its kind is relisted.
	catchUpTimeout time.Duration
	// accessCheckInterval is how often the account's access is checked, or 0 for never. accessRetryDelay is the
	// shortest wait between two checks, and the wait before a new denial is confirmed.
	accessCheckInterval, accessRetryDelay time.Duration
	// accessRequestTimeout limits each request of a check. Checks that fail for accessFailureDelay are reported.
	accessRequestTimeout, accessFailureDelay time.Duration
}

func defaultTiming() timingConfig {
	return timingConfig{
		retryDelay: 500 * time.Millisecond, maxRetryDelay: 30 * time.Second,
		denialGracePeriod: 30 * time.Second, denialRetryInterval: 50 * time.Second,
		failureReportDelay: 5 * time.Second, watchRecoveryDelay: time.Second, slowListDelay: 2 * time.Second,
		watchCheckGracePeriod: 10 * time.Second, relistFailureDelay: 3 * time.Second,
		debounceDelay: 300 * time.Millisecond, rediscoverInterval: 30 * time.Minute,
		listSlotTimeout: 30 * time.Second,
		eventTTL:        2 * time.Hour, refillDelay: time.Minute, identityCheckInterval: 40 * time.Second,
		authCheckDelay: 2 * time.Second, maxAuthCheckDelay: 30 * time.Second, catchUpTimeout: 3 * time.Second,
		discoveryCheckInterval: time.Minute,

		accessCheckInterval: 25 * time.Second, accessRetryDelay: 5 * time.Second,
		accessRequestTimeout: 10 * time.Second, accessFailureDelay: 15 * time.Second,
	}
}
