package session

// PauseAdmission stops the service from earning new admissions until resume is called. It returns how many remain.
func (s *Service) PauseAdmission() (remaining int, resume func()) {
	s.admission.all.SetLimit(0)
	return int(s.admission.all.Tokens()), func() { s.admission.all.SetLimit(admitRate) }
}
