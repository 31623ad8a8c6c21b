package statement

import "testing"

func TestHandlesThatATextFrees(t *testing.T) {
	const (
		prepare = " EXEC sp_prepare @h OUTPUT, N'@a int', N'SELECT @a' "
		free    = " EXEC sp_unprepare @h "
		open    = " EXEC sp_cursoropen @h OUTPUT, N'SELECT 1' "
	)
	for text, pins := range map[string]bool{
		prepare + "EXEC sp_execute @h, 1" + free:                       false,
		"IF @x = 1 BEGIN" + prepare + free + "END":                     false,
		prepare + free + prepare + free:                                false,
		open + "EXEC sp_cursorfetch @h EXEC sp_cursorclose @h":         false,
		open + "EXEC sp_cursorclose -1":                                false,
		open + free:                                                    true,
		prepare + prepare + free + free:                                true,
		prepare + "IF @x = 1" + free:                                   true,
		prepare + "IF @x = 1 RETURN" + free:                            true,
		prepare + "EXEC sp_unprepare @other":                           true,
		prepare + "EXEC sp_execute @other" + free:                      true,
		"WHILE @x = 1" + prepare + free:                                true,
		"again:" + prepare + "IF @x = 1 GOTO again" + free:             true,
		"BEGIN TRY" + prepare + free + "END TRY BEGIN CATCH END CATCH": true,
		"EXEC sp_prepexec @h OUTPUT, NULL, @sql" + free:                true,
		"EXEC sp_prepexec @h OUTPUT, NULL, N'SELECT RAND(1)'" + free:   true,
	} {
		v := Judge{Unseen: PinUnseen}.Batch(toUTF16(text), true, Settings{})
		var succeeded, failed State
		succeeded.Apply(&v, Outcome{})
		failed.Apply(&v, Outcome{Errors: true})
		if succeeded.Pinned() != pins || !failed.Pinned() || !v.CreatesHandles() {
			t.Errorf("%s: pins %+v, after an error %+v", text, succeeded.Pins(), failed.Pins())
		}
	}
}
