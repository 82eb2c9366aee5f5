module smoke

go 1.27.0
