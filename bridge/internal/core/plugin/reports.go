package plugin

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/cacheprobe"
	"github.com/fairlead/fairlead/internal/truncate"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

const (
	// statusReportTTL is how long a plugin's report is current. The plugin calls GetStatus after each message of the
	// WatchAccounts stream, so this period is long enough for three reports.
	statusReportTTL = 3*KeepAliveInterval + 2*time.Second

	maxClouddrivers         = 256
	maxClouddriverNameBytes = 128
)

// clouddriverReport is what one Clouddriver has last reported.
type clouddriverReport struct {
	name       string
	receivedAt time.Time
	selfCheck  *clouddriverv1.SelfCheck
	findings   []problem.Finding
	cacheReads cacheprobe.Result
	tasks      cacheprobe.ServiceResult
	webServer  cacheprobe.ServiceResult
}

func (r clouddriverReport) isCurrent() bool { return time.Since(r.receivedAt) < statusReportTTL }

// reportTracker keeps the last report of each Clouddriver, because several can share a bridge. The problems in a report
// last until the next report, or until the Clouddriver has been replaced or has left a standalone bridge.
type reportTracker struct {
	mu      sync.Mutex
	reports map[string]clouddriverReport
}

// recordReport stores the report in a status call. Callers without a self-check, such as curl, report nothing.
func (s *Server) recordReport(request *clouddriverv1.GetStatusRequest) {
	if request.GetSelfCheck() == nil {
		return
	}
	report := clouddriverReport{
		name:       truncate.Bytes(request.GetClouddriver(), maxClouddriverNameBytes),
		receivedAt: time.Now(),
		selfCheck:  limitSelfCheck(request.GetSelfCheck()),
		findings:   reportedFindings(request.GetSelfCheck()),
	}
	s.silence.recordReport(report.name, report.receivedAt)

	t := &s.reports
	t.mu.Lock()
	defer t.mu.Unlock()
	previous, isKnown := t.reports[report.name]
	if s.opts.CacheProber != nil {
		report.cacheReads = s.opts.CacheProber.Evaluate(previous.cacheReads, request)
	}
	report.tasks = previous.tasks.Evaluate(request.GetTaskRepository())
	report.webServer = previous.webServer.Evaluate(request.GetWebServer())
	if t.reports == nil {
		t.reports = map[string]clouddriverReport{}
	}
	if isKnown || len(t.reports) < maxClouddrivers {
		t.reports[report.name] = report
	}
	s.dropDepartedLocked()
}

// dropDepartedLocked removes the Clouddrivers that report to another bridge, or no longer exist.
func (s *Server) dropDepartedLocked() {
	maps.DeleteFunc(s.reports.reports, func(_ string, r clouddriverReport) bool {
		return !r.isCurrent() && !s.silence.isOverdue(r.name, statusReportTTL)
	})
}

// listReports returns the last reports, sorted by Clouddriver.
func (s *Server) listReports() (list []clouddriverReport) {
	t := &s.reports
	t.mu.Lock()
	defer t.mu.Unlock()
	if s.opts.RemoteAuth != nil { // A sidecar waits for its Clouddriver to return.
		s.dropDepartedLocked()
	}
	for _, key := range slices.Sorted(maps.Keys(t.reports)) {
		list = append(list, t.reports[key])
	}
	return list
}

// CacheReads returns whether each Clouddriver reads what the bridge writes, by name.
func (s *Server) CacheReads() map[string]cacheprobe.Result {
	results := map[string]cacheprobe.Result{}
	for _, r := range s.listReports() {
		result := r.cacheReads
		if !r.isCurrent() {
			result = result.WithoutSuccess()
		}
		results[r.name] = result
	}
	return results
}

// TaskRepositories returns whether each Clouddriver can store tasks, by name.
func (s *Server) TaskRepositories() map[string]cacheprobe.ServiceResult {
	return s.serviceResults(func(r clouddriverReport) cacheprobe.ServiceResult { return r.tasks })
}

// WebServers returns whether each Clouddriver serves requests, by name.
func (s *Server) WebServers() map[string]cacheprobe.ServiceResult {
	return s.serviceResults(func(r clouddriverReport) cacheprobe.ServiceResult { return r.webServer })
}

func (s *Server) serviceResults(
	resultOf func(clouddriverReport) cacheprobe.ServiceResult,
) map[string]cacheprobe.ServiceResult {
	results := map[string]cacheprobe.ServiceResult{}
	for _, r := range s.listReports() {
		result := resultOf(r)
		if !r.isCurrent() {
			result = result.WithoutSuccess()
		}
		results[r.name] = result
	}
	return results
}
