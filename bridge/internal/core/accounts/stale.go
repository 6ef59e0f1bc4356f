package accounts

import "k8s.io/apimachinery/pkg/util/sets"

// PossiblyStaleNames returns the accounts that are paused, have no session, report a problem with their cluster or may
// have pending kinds. It is much cheaper than a Get for each account.
func (r *Registry) PossiblyStaleNames() sets.Set[string] {
	r.mu.Lock()
	defer r.mu.Unlock()
	names := sets.KeySet(r.pausedAt)
	for name, a := range r.accounts {
		kinds := a.Facts.GetPendingKinds()
		hasOnlyLiveKinds := kinds != nil && len(kinds.GetTypes()) == 0
		isCached := r.opts.Polling || hasOnlyLiveKinds
		if !isCached || a.Facts.GetProblem() != "" || !r.opts.Directory.IsServed(name) {
			names.Insert(name)
		}
	}
	return names
}
