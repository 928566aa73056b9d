// Keeps these tests out of bruit's own module. ../stories.py builds them with memberlist's requirements.
module stories

go 1.27
