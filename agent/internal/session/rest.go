package session

import "time"

const (
	// restAfter is how long another replica serves an account before its cluster is watched no more: for the time of a
	// rollout every replica is ready to go on.
	restAfter = time.Minute
	// restListing is how long the API servers of all accounts that are not watched may take to list them again, one
	// after the other. Reading and comparing what they send takes two to three times as long. With the 6 s after which
	// a replica that crashed is given up, that is a takeover within 10 s.
	restListing = time.Second
)

// standing is what becomes of an account's watches while another replica serves it. Session.mu guards it.
type standing struct {
	// since is when the bridge said that another replica has the account; zero: none does.
	since time.Time
	// rests: its cluster is not watched, and was listed in that time.
	rests   bool
	listing time.Duration
}

// standBy notes that another replica has an account, or that none has.
func (s *Session) standBy(account string, other bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch a := s.accounts[account]; {
	case a == nil:
	case !other:
		a.standing = standing{}
		a.Cluster.Rest(false)
	case a.standing.since.IsZero():
		a.standing.since = time.Now()
	}
}

// rest ends the watches of accounts that other replicas serve, as far as they can be listed again in time.
func (s *Session) rest(now time.Time) {
	var due []*account
	left := restListing
	s.mu.Lock()
	for _, a := range s.accounts {
		switch {
		case a.standing.rests:
			left -= a.standing.listing
		case !a.standing.since.IsZero() && now.Sub(a.standing.since) >= restAfter:
			due = append(due, a)
		}
	}
	s.mu.Unlock()
	for _, a := range due {
		listing, known := a.Cluster.Listing()
		if !known || listing > left {
			continue
		}
		s.mu.Lock()
		stands := !a.gone && !a.standing.since.IsZero()
		if stands {
			left -= listing
			a.standing.rests, a.standing.listing = true, listing
			a.Cluster.Rest(true)
		}
		s.mu.Unlock()
		if stands {
			s.logOf(a.name).Info("stopped watching the cluster while the account is on standby", "account", a.name,
				"listing", listing.Round(time.Millisecond).String())
		}
	}
}
