package record

// Enabled reports whether a setting switches its field on, and does not only undo a less specific policy. It answers
// for the fields of a TrafficPolicy that concern requests and responses, and for sendTo, which is on for ClusterIP.
func (s Setting) Enabled() bool {
	if s.On || s.Off {
		return s.On
	}
	// Below format.SettingStates, a record has only these words. They are a part of that format, and cannot change.
	if s.Field == FieldSendTo {
		return s.Value == "ClusterIP"
	}
	return s.Value != "off"
}
