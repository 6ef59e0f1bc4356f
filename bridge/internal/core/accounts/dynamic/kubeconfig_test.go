package dynamic

import (
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"
)

// A dynamic account must accept every format that an agent accepts from a file.
func TestMinifyKubeconfig_AcceptsFileEncodings(t *testing.T) {
	want, err := MinifyKubeconfig([]byte(twoContextKubeconfig), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	utf16Content := []byte{0xFF, 0xFE}
	for _, unit := range utf16.Encode([]rune(twoContextKubeconfig)) {
		utf16Content = binary.LittleEndian.AppendUint16(utf16Content, unit)
	}
	for name, content := range map[string]string{
		"in UTF-16":                      string(utf16Content),
		"with a byte-order mark":         "\uFEFF" + twoContextKubeconfig,
		"with a folded certificate":      strings.Replace(twoContextKubeconfig, "QUFB", `"QU FB"`, 1),
		"with a line break in the token": strings.Replace(twoContextKubeconfig, "s3cret-a", `"s3cret-a\n"`, 1),
		"with an unknown key":            twoContextKubeconfig + "colour: blue\n",
	} {
		if got, err := MinifyKubeconfig([]byte(content), "", nil); err != nil || string(got) != string(want) {
			t.Errorf("%s: %v\n%s", name, err, got)
		}
	}
}

// eksKubeconfig is the output of `aws eks update-kubeconfig`.
const eksKubeconfig = `apiVersion: v1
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

func TestMinifyKubeconfig_AcceptsCloudExecCommands(t *testing.T) {
	minified, err := MinifyKubeconfig([]byte(eksKubeconfig), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"command: aws", "get-token", "AWS_ROLE_ARN", "arn:aws:iam::1:role/deployer"} {
		if !strings.Contains(string(minified), want) {
			t.Errorf("%s is missing in\n%s", want, minified)
		}
	}
	if second, err := MinifyKubeconfig(minified, "", nil); err != nil || string(second) != string(minified) {
		t.Errorf("second minification: %v\n%s", err, second)
	}
	// accounts.dynamic.servers also applies, and the agent's cloud identity is never sent to an unknown server.
	if _, err := MinifyKubeconfig([]byte(eksKubeconfig), "", []string{"https://*.example.com"}); err == nil ||
		!strings.Contains(err.Error(), "accounts.dynamic.servers") {
		t.Error(err)
	}
	otherServer := strings.Replace(eksKubeconfig, ".gr7.eu-west-1.eks.amazonaws.com", ".example.com", 1)
	if _, err := MinifyKubeconfig([]byte(otherServer), "", nil); err == nil || !strings.Contains(err.Error(), "the agent's cloud identity") {
		t.Error(err)
	}
	withAccessKey := strings.Replace(otherServer, `{name: AWS_ROLE_ARN,`,
		`{name: AWS_ACCESS_KEY_ID, value: k}, {name: AWS_SECRET_ACCESS_KEY, value: s}, {name: AWS_ROLE_ARN,`, 1)
	if _, err := MinifyKubeconfig([]byte(withAccessKey), "", nil); err != nil {
		t.Error(err)
	}
}
