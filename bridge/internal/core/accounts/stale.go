package accounts

import "k8s.io/apimachinery/pkg/util/sets"

// PossiblyStaleNames returns the accounts that are paused, have no session or report a problem with their cluster. It
// is much cheaper than a Get for each account.
func (r *Registry) PossiblyStaleNames() sets.Set[string] {
	r.mu.Lock()
	defer r.mu.Unlock()
	names := sets.KeySet(r.pausedAt)
	for name, a := range r.accounts {
		if a.Facts.GetProblem() != "" || !r.opts.Directory.IsServed(name) {
			names.Insert(name)
		}
	}
	return names
}
