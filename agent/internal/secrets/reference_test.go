package secrets

import (
	"strings"
	"testing"
)

func TestParse_AcceptsParametersInAnyOrder(t *testing.T) {
	for text, want := range map[string]string{
		"encrypted:vault!e:secret!p:spinnaker/kubernetes!k:config":             "encrypted:vault!e:secret!p:spinnaker/kubernetes!k:config",
		" encryptedFile:vault!k:config!b:true!n:kubernetes!e:secret\n":         "encryptedFile:vault!e:secret!p:kubernetes!k:config!b:true",
		"encryptedFile:k8s!n:prod!k:config!ns:other":                           "encryptedFile:k8s!n:prod!k:config!ns:other",
		"encrypted:s3!r:eu-west-1!b:bucket!f:a/b.yml!k:clusters.prod.config":   "encrypted:s3!r:eu-west-1!b:bucket!f:a/b.yml!k:clusters.prod.config",
		"encryptedFile:gcs!f:kube/config!b:bucket":                             "encryptedFile:gcs!b:bucket!f:kube/config",
		"encrypted:secrets-manager!r:us-east-1!s:arn:aws:secretsmanager:x!k:c": "encrypted:secrets-manager!r:us-east-1!s:arn:aws:secretsmanager:x!k:c",
	} {
		r, err := Parse(text)
		if err != nil || r.String() != want || r.File != strings.Contains(text, "File") {
			t.Errorf("%s: %s %v", text, r, err)
		}
		reparsed, err := Parse(r.String())
		if err != nil || reparsed.String() != want {
			t.Errorf("%s does not round-trip: %v", r, err)
		}
	}
}

func TestParse_RejectsInvalidReferences(t *testing.T) {
	for text, want := range map[string]string{
		"encrypted:valut!e:x":                          `unknown secret engine "valut"; supported engines are gcs, k8s, s3, secrets-manager, vault`,
		"encrypted:vault!e:secret!k:x":                 `parameter "p" (secret path) is missing`,
		"encrypted:vault!e:secret!p:x!k:":              `parameter "k" (key in the secret) is missing`,
		"encrypted:vault!e:secret!p:x!k:y!q:z":         `unknown parameter "q"`,
		"encrypted:vault!e:secret!p:x!n:y!k:z":         `duplicate parameter "p"`,
		"encrypted:vault!e:secret!p:x!k:y!b:perhaps":   `parameter b must be true or false, got "perhaps"`,
		"encrypted:k8s!n:x!k":                          `invalid parameter "k": must have the form NAME:VALUE`,
		"encrypted:":                                   `unknown secret engine ""`,
		"plain":                                        "is not a secret reference",
		"encryptedFile:gcs!b:x!f:\U0001F600!ü:\u202e!": `unknown parameter "ü"`,
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("encryptedFile:vault!e:secret!p:x!k:y!b:true")
	f.Add("encrypted:s3!r:!b::!f:!!")
	f.Fuzz(func(t *testing.T, text string) {
		r, err := Parse(text)
		if err != nil {
			return
		}
		reparsed, err := Parse(r.String())
		if err != nil || reparsed.String() != r.String() {
			t.Errorf("%q is shown as %q: %v", text, r, err)
		}
	})
}
