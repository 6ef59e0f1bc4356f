package session

// PauseAdmission stops the service from earning new admissions until resume is called. It returns how many remain.
func (s *Service) PauseAdmission() (remaining int, resume func()) {
	s.admission.global.SetLimit(0)
	return int(s.admission.global.Tokens()), func() { s.admission.global.SetLimit(maxSessionRate) }
}
