module bruit

go 1.27
