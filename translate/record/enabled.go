package record

// Enabled reports whether a setting turns its feature on, as opposed to only cancelling a less specific policy. It is
// defined for the TrafficPolicy fields that apply to requests and responses, and for sendTo, where ClusterIP counts as
// on.
func (s Setting) Enabled() bool {
	if s.On || s.Off {
		return s.On
	}
	// Below format.SettingStates, a record has only the text in Value. These strings are part of that format, and
	// cannot change.
	if s.Field == FieldSendTo {
		return s.Value == "ClusterIP"
	}
	return s.Value != "off"
}
