package proof

// Answer calls ChallengeResponse.
//
// Deprecated: Use [ChallengeResponse].
func Answer(agentNonce, bridgeNonce []byte, session, pin string) []byte {
	return ChallengeResponse(agentNonce, bridgeNonce, session, pin)
}
