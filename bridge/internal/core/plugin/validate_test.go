package plugin

import (
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

func TestValidateManifests_AllowsVerificationOnlyInGroups(t *testing.T) {
	accounts, request := newFakeRegistry(), &clouddriverv1.ValidateManifestsRequest{}
	s := &Server{opts: Options{Accounts: accounts, IsGroup: func(name string) bool { return name == "shops" }}}
	must.NoError(t, protojson.Unmarshal([]byte(`{"manifests":[{"apiVersion":"batch/v1","kind":"Job",`+
		`"metadata":{"annotations":{"fairlead.io/verify":"true"}}}]}`), request))
	for account, want := range map[string]int{"shops": 0, "prod": 1} {
		request.Account = account
		response, err := s.ValidateManifests(t.Context(), connect.NewRequest(request))
		if must.NoError(t, err); len(response.Msg.GetProblems()) != want || !response.Msg.GetSupportsVerification() {
			t.Errorf("%s: got %v, want %d problems", account, response.Msg, want)
		}
	}
	accounts.complete, request.Account = false, "not-loaded"
	_, err := s.ValidateManifests(t.Context(), connect.NewRequest(request))
	if connect.CodeOf(err) != connect.CodeUnavailable {
		t.Errorf("got %v while the accounts load, want a retry", err)
	}
}
