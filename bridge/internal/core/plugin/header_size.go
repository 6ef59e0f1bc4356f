package plugin

import (
	"math"
	"net/http"
	"strconv"
	"sync"
	"time"
)

// The plugin uses these request headers of GetStatus to report Clouddriver's HeaderUsage. It sends them once
// Clouddriver's web server has started.
const (
	maxHeaderBytesHeader    = "Fairlead-Max-Header-Bytes"
	accountCountHeader      = "Fairlead-Account-Count"
	accountNamesBytesHeader = "Fairlead-Accounts-Bytes"
	// accountsHeaderState replaces the other headers, with the value "removed", in the releases after Spinnaker 2026.4.
	accountsHeaderState = "Fairlead-Accounts-Header"
)

// HeaderUsage describes the size of the X-SPINNAKER-ACCOUNTS header in one Clouddriver, and the limit that applies to
// it.
type HeaderUsage struct {
	// LimitBytes is the maximum size of all headers of a request to Clouddriver.
	LimitBytes int
	// AccountCount is the number of Clouddriver's accounts, for all providers. AccountNamesBytes is the length of their
	// comma-separated names.
	AccountCount, AccountNamesBytes int
	// IsRemoved is true if Clouddriver's release has no such header. The other fields are then zero.
	IsRemoved bool
}

// effectiveLimit returns the limit that applies to the header, or 0 if it is unknown.
func (u HeaderUsage) effectiveLimit() int {
	if u.IsRemoved {
		return math.MaxInt
	}
	return u.LimitBytes
}

// headerUsageTracker keeps the unexpired HeaderUsage that has the lowest limit, because several Clouddrivers can share
// a bridge.
type headerUsageTracker struct {
	mu        sync.Mutex
	usage     HeaderUsage
	expiresAt time.Time
}

// parseHeaderUsage reads a HeaderUsage from the headers of a request. It returns the zero value if one of the headers
// is missing or invalid.
func parseHeaderUsage(header http.Header) (report HeaderUsage) {
	if header.Get(accountsHeaderState) == "removed" {
		return HeaderUsage{IsRemoved: true}
	}
	for name, field := range map[string]*int{
		maxHeaderBytesHeader: &report.LimitBytes, accountCountHeader: &report.AccountCount,
		accountNamesBytesHeader: &report.AccountNamesBytes,
	} {
		value, err := strconv.ParseUint(header.Get(name), 10, 31)
		if err != nil {
			return HeaderUsage{}
		}
		*field = int(value)
	}
	return report
}

// record keeps the HeaderUsage of a request, if the request has one.
func (r *headerUsageTracker) record(header http.Header, now time.Time) {
	report := parseHeaderUsage(header)
	if report.effectiveLimit() == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if report.effectiveLimit() <= r.usage.effectiveLimit() || !now.Before(r.expiresAt) {
		r.usage, r.expiresAt = report, now.Add(statusReportTTL)
	}
}

// HeaderUsage returns the usage of the Clouddriver that has the lowest limit. It returns false if no Clouddriver has
// sent its usage, or if all have left a standalone bridge.
func (s *Server) HeaderUsage() (HeaderUsage, bool) {
	r := &s.headerUsage
	r.mu.Lock()
	defer r.mu.Unlock()
	if s.opts.RemoteAuth != nil && !time.Now().Before(r.expiresAt) {
		return HeaderUsage{}, false
	}
	return r.usage, r.usage.effectiveLimit() > 0
}

// AccountNames returns the names of the accounts and groups that the bridge provides to Clouddriver.
func (s *Server) AccountNames() []string {
	accounts, _ := s.opts.Accounts.List()
	names := make([]string, len(accounts))
	for i, account := range accounts {
		names[i] = account.Declaration.GetName()
	}
	return names
}
