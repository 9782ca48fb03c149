"""Settings of the solver."""

from gdiv.flow.horn_schunck.settings import Settings


def test_small_images_have_fewer_levels():
    settings = Settings(levels=5)
    assert settings.count_levels((1000, 1000)) == 5
    assert settings.count_levels((1000, 64)) == 3
    assert settings.count_levels((8, 8)) == 1


def test_a_radius_of_zero_gives_plain_jacobi_steps():
    assert (Settings(radius=0).relaxation_factors() == 1).all()
    factors = Settings(iterations=20).relaxation_factors()
    assert factors[0] == 1
    assert (factors[1:] > 1).all()
    assert (factors < 2).all()
