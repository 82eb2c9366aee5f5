module example.com/member

go 1.27.0
