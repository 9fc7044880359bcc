package record

// Enabled reports whether a setting turns its feature on, as opposed to only cancelling a less specific policy. The
// result is meaningful only for the TrafficPolicy fields that apply to requests and responses, and for the sendTo
// field. For sendTo, the value ClusterIP counts as on.
func (s Setting) Enabled() bool {
	if s.On || s.Off {
		return s.On
	}
	// Records below the format level format.SettingStates have neither On nor Off, only the text in Value. The strings
	// that follow are part of that format, and cannot change.
	if s.Field == FieldSendTo {
		return s.Value == "ClusterIP"
	}
	return s.Value != "off"
}
