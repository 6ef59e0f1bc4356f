package dynamic

import (
	"encoding/binary"
	"log/slog"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/fairlead/fairlead/bridge/internal/accounts"
	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/bridge/internal/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/cloudexec"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// What an agent takes from a file is no worse when it is given at run time.
func TestAKubeconfigIsTakenInTheFormsInWhichPeopleSaveIt(t *testing.T) {
	want, err := MinifyKubeconfig([]byte(plain), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	wide := []byte{0xFF, 0xFE}
	for _, unit := range utf16.Encode([]rune(plain)) {
		wide = binary.LittleEndian.AppendUint16(wide, unit)
	}
	for name, content := range map[string]string{
		"in UTF-16":                      string(wide),
		"with a byte-order mark":         "\uFEFF" + plain,
		"with a folded certificate":      strings.Replace(plain, "QUFB", `"QU FB"`, 1),
		"with a line break in the token": strings.Replace(plain, "s3cret-a", `"s3cret-a\n"`, 1),
		"with an unknown key":            plain + "colour: blue\n",
	} {
		if got, err := MinifyKubeconfig([]byte(content), "", nil); err != nil || string(got) != string(want) {
			t.Errorf("%s: %v\n%s", name, err, got)
		}
	}
}

// ofEKS is what `aws eks update-kubeconfig` writes.
const ofEKS = `apiVersion: v1
kind: Config
current-context: arn:aws:eks:eu-west-1:1:cluster/prod
clusters:
- cluster:
    certificate-authority-data: QUFB
    server: https://0123456789ABCDEF0123456789ABCDEF.gr7.eu-west-1.eks.amazonaws.com
  name: arn:aws:eks:eu-west-1:1:cluster/prod
contexts:
- context: {cluster: "arn:aws:eks:eu-west-1:1:cluster/prod", user: "arn:aws:eks:eu-west-1:1:cluster/prod"}
  name: arn:aws:eks:eu-west-1:1:cluster/prod
users:
- name: arn:aws:eks:eu-west-1:1:cluster/prod
  user:
    exec:
      apiVersion: client.authentication.k8s.io/v1beta1
      command: aws
      args: [--region, eu-west-1, eks, get-token, --cluster-name, prod, --output, json]
      env: [{name: AWS_ROLE_ARN, value: "arn:aws:iam::1:role/deployer"}]
`

func TestTheKubeconfigsOfCloudsAreTaken(t *testing.T) {
	narrow, err := MinifyKubeconfig([]byte(ofEKS), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, kept := range []string{"command: aws", "get-token", "AWS_ROLE_ARN", "arn:aws:iam::1:role/deployer"} {
		if !strings.Contains(string(narrow), kept) {
			t.Errorf("%s is missing in\n%s", kept, narrow)
		}
	}
	if again, err := MinifyKubeconfig(narrow, "", nil); err != nil || string(again) != string(narrow) {
		t.Errorf("second minification: %v\n%s", err, again)
	}
	// accounts.dynamic.servers counts for them, too, and no identity is sent where nobody knows who answers.
	if _, err := MinifyKubeconfig([]byte(ofEKS), "", []string{"https://*.example.com"}); err == nil ||
		!strings.Contains(err.Error(), "accounts.dynamic.servers") {
		t.Error(err)
	}
	moved := strings.Replace(ofEKS, ".gr7.eu-west-1.eks.amazonaws.com", ".example.com", 1)
	if _, err := MinifyKubeconfig([]byte(moved), "", nil); err == nil || !strings.Contains(err.Error(), "the agent's cloud identity") {
		t.Error(err)
	}
	own := strings.Replace(moved, `{name: AWS_ROLE_ARN,`,
		`{name: AWS_ACCESS_KEY_ID, value: k}, {name: AWS_SECRET_ACCESS_KEY, value: s}, {name: AWS_ROLE_ARN,`, 1)
	if _, err := MinifyKubeconfig([]byte(own), "", nil); err != nil {
		t.Error(err)
	}
}

func TestAnAgentThatMakesNoTokensIsNotGivenTheKubeconfigOfACloud(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	registry := accounts.New(accounts.Options{Directory: directory.New(directory.Options{Log: log}), Log: log})
	s := New(Options{Registry: registry, Log: log})
	given := map[string]bool{}
	for name, can := range map[string]link.Capability{"of-0.1.0": link.Dynamic, "new": link.CloudTokens} {
		s.sessions[name] = &sessionState{placement: "zone a", sent: map[string]assignment{}, Session: Session{ID: name,
			Agent:    &linkv1.Agent{Name: name, Version: "v0.1.0", Capability: uint32(can)},
			Identity: identity.Identity{Patterns: []string{"*"}},
			Assign:   func(a *linkv1.Assign) { given[a.GetAccount()+" to "+name] = true }}}
	}
	for account, content := range map[string]string{"cloud": ofEKS, "plain": plain} {
		s.putIfNewer(store.DynamicAccount{Name: account, State: string(Activating), Placement: "zone a", Revision: 1,
			StateChangedAt: time.Now().UnixMilli()})
		s.sendAssignment(account, 1, []byte(content), nil, []*sessionState{s.sessions["of-0.1.0"], s.sessions["new"]})
	}
	if len(given) != 3 || given["cloud to of-0.1.0"] {
		t.Errorf("assignments: %v", given)
	}
	if said := s.results["cloud"]["of-0.1.0"].Problem; !strings.Contains(said, "agent version v0.1.0") ||
		!strings.Contains(said, "upgrade the agent") || !strings.Contains(said, cloudexec.UnsupportedHint) {
		t.Errorf("problem: %q", said)
	}
}
