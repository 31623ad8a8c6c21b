package statement

import "testing"

func TestOnlyDescribesServer(t *testing.T) {
	for text, want := range map[string]bool{
		"sp_datatype_info_100 12 ,@ODBCVer=3":           true,
		"EXEC master.dbo.sp_datatype_info -9;":          true,
		"[sys].sp_datatype_info_100":                    true,
		"sp_datatype_info_170 12":                       true,
		"EXEC sys.SP_DATATYPE_INFO_180 12":              true,
		"sp_datatype_info_180 12":                       false,
		"dbo.sp_datatype_info_2 12":                     false,
		"sys.sp_datatype_info_ 12":                      false,
		"sys.sp_columns_170 12":                         false,
		"exec sp_server_info 18":                        true,
		"sp_datatype_info 12 DELETE t":                  false,
		"sp_datatype_info 12; EXEC p":                   false,
		"sp_datatype_info_mine 12":                      false,
		"EXEC linked.master.dbo.sp_datatype_info 12":    false,
		"SELECT * FROM sp_datatype_info":                false,
		"sp_datatype_info 12 -- a comment\rDELETE rows": false,
		"": false,
	} {
		if got := OnlyDescribesServer(u16(text)); got != want {
			t.Errorf("%q: %v", text, got)
		}
	}
}
