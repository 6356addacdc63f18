package clientip

// ForgetWarning lets the process warn of an untrusted proxy again.
func ForgetWarning() { hasWarned.Store(false) }
