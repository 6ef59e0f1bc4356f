package plugin

import (
	"testing"
	"testing/synctest"
	"time"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

func TestSelfCheck_KeepsWorstResultUntilItExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Server
		verified := &clouddriverv1.SelfCheck{CommandsVerified: true, MysqlOnlySyntax: new(true)}
		s.selfCheck.record(&clouddriverv1.SelfCheck{}, time.Now())
		s.selfCheck.record(verified, time.Now())
		s.selfCheck.record(nil, time.Now())
		if !s.SelfCheck().GetCommandsVerified() || !s.SelfCheck().GetMysqlOnlySyntax() {
			t.Errorf("got %v, want a verified result", s.SelfCheck())
		}
		s.selfCheck.record(&clouddriverv1.SelfCheck{Error: "bypassed"}, time.Now())
		s.selfCheck.record(verified, time.Now())
		if s.SelfCheck().GetError() != "bypassed" {
			t.Errorf("got %v, want the other Clouddriver's error", s.SelfCheck())
		}
		time.Sleep(statusReportTTL)
		if s.SelfCheck() != nil {
			t.Errorf("got %v after the report expired", s.SelfCheck())
		}
		if s.selfCheck.record(verified, time.Now()); !s.SelfCheck().GetCommandsVerified() {
			t.Errorf("got %v, want a verified result", s.SelfCheck())
		}
	})
}

func TestSelfCheck_HasNoGapAfterRecovery(t *testing.T) {
	s := &Server{}
	s.selfCheck.record(&clouddriverv1.SelfCheck{ReadPathError: "denied"}, time.Now().Add(-statusReportTTL))
	s.selfCheck.record(&clouddriverv1.SelfCheck{CommandsVerified: true}, time.Now().Add(-time.Second))
	if got := s.SelfCheck(); !got.GetCommandsVerified() {
		t.Errorf("got %v, want the latest result", got)
	}
}
