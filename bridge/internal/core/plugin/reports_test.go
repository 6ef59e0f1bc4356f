package plugin

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/cache/cacheprobe"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

func sendSelfCheck(s *Server, c *clouddriverv1.SelfCheck) {
	s.recordReport(&clouddriverv1.GetStatusRequest{Clouddriver: c.GetProcess(), SelfCheck: c})
}

func sendReads(s *Server, clouddriver string, unansweredLookups int64) {
	s.recordReport(&clouddriverv1.GetStatusRequest{Clouddriver: clouddriver, SelfCheck: &clouddriverv1.SelfCheck{},
		CacheProbeResult: &clouddriverv1.CacheProbeResult{},
		CacheReads:       &clouddriverv1.CacheReads{UnansweredLookups: unansweredLookups}})
}

func newReportServer(remote *RemoteAuth) *Server {
	return &Server{opts: Options{RemoteAuth: remote, CacheProber: cacheprobe.New(cacheprobe.Options{IsPolling: true})}}
}

func expectState(t *testing.T, s *Server, clouddriver string, want cacheprobe.State) {
	t.Helper()
	if got := s.CacheReads()[clouddriver].State; got != want {
		t.Errorf("%s: got the state %d, want %d", clouddriver, got, want)
	}
}

func TestCacheReads_SilenceEndsASuccessButNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newReportServer(nil)
		sendReads(s, "broken", 10)
		sendReads(s, "working", 0)
		expectState(t, s, "broken", cacheprobe.Unreadable)
		expectState(t, s, "working", cacheprobe.Readable)

		time.Sleep(time.Hour)
		expectState(t, s, "broken", cacheprobe.Unreadable)
		expectState(t, s, "working", cacheprobe.Unknown)

		sendReads(s, "broken", 0)
		expectState(t, s, "broken", cacheprobe.Readable)
	})
}

func TestCacheReads_StandaloneBridgeForgetsOnlyADepartedClouddriver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newReportServer(&RemoteAuth{})
		disconnect := s.silence.trackStream("a")
		sendReads(s, "a", 10)
		time.Sleep(time.Hour)
		expectState(t, s, "a", cacheprobe.Unreadable)

		disconnect()
		time.Sleep(maxReportInterval)
		expectState(t, s, "a", cacheprobe.Unknown)
	})
}

func TestCacheReads_AreBounded(t *testing.T) {
	s := newReportServer(nil)
	for i := range 2 * maxClouddrivers {
		sendReads(s, fmt.Sprint(i), 0)
	}
	if got := len(s.CacheReads()); got > maxClouddrivers {
		t.Errorf("got %d results", got)
	}
}

func TestSilentClouddrivers_AreConnectedAndReportToNoBridge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newReportServer(&RemoteAuth{})
		for _, name := range []string{"working", "hung", "elsewhere", ""} {
			s.silence.trackStream(name)
		}
		s.silence.trackStream("stopped")()

		var silent []string
		for range reportTimeout/KeepAliveInterval + 1 {
			s.silence.trackStream("reconnecting")()
			time.Sleep(KeepAliveInterval)
			sendReads(s, "working", 0)
			silent = s.SilentClouddrivers(func(name string) bool { return name == "elsewhere" })
		}
		if !slices.Equal(silent, []string{"hung", "reconnecting"}) {
			t.Errorf("got the silent Clouddrivers %q", silent)
		}
		if got := s.ReportingClouddrivers(); !slices.Equal(got, []string{"working"}) {
			t.Errorf("got the reporting Clouddrivers %q", got)
		}
	})
}

func TestServiceResults_SilenceEndsASuccessButNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newReportServer(nil)
		s.recordReport(&clouddriverv1.GetStatusRequest{Clouddriver: "a", SelfCheck: &clouddriverv1.SelfCheck{},
			TaskRepository: &clouddriverv1.ProbeReport{UnansweredAttempts: 10, Error: "read\nonly"},
			WebServer:      &clouddriverv1.ProbeReport{Answer: clouddriverv1.ProbeAnswer_PROBE_ANSWER_SUCCEEDED}})
		if got := s.WebServers()["a"]; got.State != cacheprobe.ServiceWorking {
			t.Errorf("got the web server %+v", got)
		}

		time.Sleep(time.Hour)
		if got := s.WebServers()["a"]; got.State != cacheprobe.ServiceUnknown {
			t.Errorf("got the silent web server %+v", got)
		}
		want := cacheprobe.ServiceResult{State: cacheprobe.ServiceFailing, Error: "read only"}
		if got := s.TaskRepositories()["a"]; got != want {
			t.Errorf("got the task repository %+v, want %+v", got, want)
		}
	})
}
