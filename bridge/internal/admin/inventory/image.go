package inventory

import (
	"cmp"
	"strings"
)

// image is a parsed image reference without the registry host. Clusters in different regions often pull the same
// image from different registries.
type image struct{ repository, tag, digest string }

func parseImage(reference string) image {
	var i image
	i.repository, i.digest, _ = strings.Cut(reference, "@")
	if host, path, found := strings.Cut(i.repository, "/"); found &&
		(strings.ContainsAny(host, ".:") || host == "localhost") {
		i.repository = path
	}
	i.repository, i.tag, _ = strings.Cut(strings.TrimPrefix(i.repository, "library/"), ":")
	if i.digest == "" {
		i.tag = cmp.Or(i.tag, "latest")
	}
	return i
}

// shortDigestLength is the number of hexadecimal digits that container tools display.
const shortDigestLength = 12

// version returns the tag and the shortened digest, such as "2.4.1" or "2.4.1@sha256:0123456789ab".
func (i image) version() string {
	if i.digest == "" {
		return i.tag
	}
	algorithm, sum, _ := strings.Cut(i.digest, ":")
	return strings.TrimPrefix(i.tag+"@"+algorithm+":"+sum[:min(len(sum), shortDigestLength)], "@")
}

func compareImages(a, b image) int {
	return cmp.Or(strings.Compare(a.repository, b.repository), strings.Compare(a.tag, b.tag),
		strings.Compare(a.digest, b.digest))
}
