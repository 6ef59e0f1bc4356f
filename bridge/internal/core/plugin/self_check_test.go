package plugin

import (
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

func TestSelfCheck_KeepsWorstResultUntilItsClouddriverIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Server{}
		verified := &clouddriverv1.SelfCheck{Process: "a", CommandsVerified: true, MysqlOnlySyntax: new(true)}
		sendSelfCheck(s, &clouddriverv1.SelfCheck{Process: "b"})
		sendSelfCheck(s, verified)
		sendSelfCheck(s, nil)
		if !s.SelfCheck().GetCommandsVerified() || !s.SelfCheck().GetMysqlOnlySyntax() {
			t.Errorf("got %v, want a verified result", s.SelfCheck())
		}

		sendSelfCheck(s, &clouddriverv1.SelfCheck{Process: "b", Error: "bypassed"})
		sendSelfCheck(s, verified)
		time.Sleep(time.Hour)
		if s.SelfCheck().GetError() != "bypassed" {
			t.Errorf("got %v, want the other Clouddriver's error", s.SelfCheck())
		}
		if sendSelfCheck(s, verified); !s.SelfCheck().GetCommandsVerified() {
			t.Errorf("got %v, want a verified result", s.SelfCheck())
		}
	})
}

func TestSelfCheck_ReturnsWorstResultOfAllClouddrivers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		worstFirst := []*clouddriverv1.SelfCheck{
			{Process: "bypassed", Error: "e"},
			{Process: "warned", Warnings: []string{"w"}},
			{Process: "without Orca", OrcaError: new("e")},
			{Process: "slow", ReadPathError: "e"},
			{Process: "verified", CommandsVerified: true},
			{Process: "starting"},
		}
		if got := (&Server{}).SelfCheck(); got != nil {
			t.Errorf("got %v without a report", got)
		}
		for i, want := range worstFirst {
			s := &Server{}
			for _, check := range worstFirst[i:] {
				sendSelfCheck(s, check)
				time.Sleep(time.Second) // The later report would win a tie.
			}
			if got := s.SelfCheck().GetProcess(); got != want.GetProcess() {
				t.Errorf("got %q, want %q", got, want.GetProcess())
			}
		}
	})
}

func TestSelfCheck_SucceedsOnlyWithACurrentReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Server{}
		const fast = clouddriverv1.ReadPath_READ_PATH_FAST
		sendSelfCheck(s, &clouddriverv1.SelfCheck{Process: "a", ReadPathError: "denied"})
		sendSelfCheck(s, &clouddriverv1.SelfCheck{Process: "a", ReadPath: fast, CommandsVerified: true,
			OrcaError: new(""), FiatError: new("")})
		if got := s.SelfCheck(); got.GetReadPath() != fast {
			t.Errorf("got %v, want the latest result", got)
		}

		time.Sleep(statusReportTTL)
		if got := s.SelfCheck(); !proto.Equal(got, &clouddriverv1.SelfCheck{Process: "a"}) {
			t.Errorf("got %v from a silent Clouddriver", got)
		}
	})
}
