package delivery

import (
	"encoding/json"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// A sync is authorized with the stored access, so a lost field would change who may sync.
func TestDeployer_StoresEveryFieldOfAccess(t *testing.T) {
	access := &clouddriverv1.UserAccess{Source: clouddriverv1.UserAccess_SOURCE_ACCOUNTS_HEADER, Admin: true,
		Roles: []string{"ops"}, Accounts: []string{"shop"}, AccountsHeaderRemoved: true}
	fields := access.ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		if !access.ProtoReflect().Has(fields.Get(i)) {
			t.Errorf("the test does not set %s", fields.Get(i).Name())
		}
	}

	content, err := json.Marshal(NewDeployer("ada", access, nil))
	must.NoError(t, err)
	var stored Deployer
	must.NoError(t, json.Unmarshal(content, &stored))
	if got := stored.PossibleAccess(); len(got) != 1 || !proto.Equal(got[0], access) {
		t.Errorf("got %v, want %v", got, access)
	}
}
