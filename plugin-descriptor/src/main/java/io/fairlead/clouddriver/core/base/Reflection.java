package io.fairlead.clouddriver.core.base;

import java.lang.reflect.Field;
import java.lang.reflect.Method;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** Reaches the members of Clouddriver's objects by name. hooks.txt must list each of those members. */
public final class Reflection {
  /** Reports that this Clouddriver lacks a method that the plugin calls by name. */
  public static final class MissingMethodException extends IllegalStateException {
    public MissingMethodException(String method) {
      super("this Clouddriver has no method " + method);
    }
  }

  private Reflection() {}

  /** Calls the public method with the given name and number of arguments. */
  public static Object call(Object target, String name, Object... arguments) throws ReflectiveOperationException {
    return findMethod(target, name, arguments.length).invoke(target, arguments);
  }

  /** Returns a new instance of the type that a method with one parameter takes. */
  public static Object newArgument(Object target, String name) throws ReflectiveOperationException {
    return findMethod(target, name, 1).getParameterTypes()[0].getConstructor().newInstance();
  }

  private static Method findMethod(Object target, String name, int parameterCount) throws NoSuchMethodException {
    for (Method method : target.getClass().getMethods()) {
      if (method.getName().equals(name) && method.getParameterCount() == parameterCount) {
        return method;
      }
    }
    throw new NoSuchMethodException(target.getClass().getName() + "." + name);
  }

  public static Object callGetter(Object target, String getter) {
    Method method = ClassUtils.getMethodIfAvailable(target.getClass(), getter, new Class<?>[0]);
    if (method == null) {
      throw new MissingMethodException(target.getClass().getName() + "." + getter);
    }
    return ReflectionUtils.invokeMethod(method, target);
  }

  /** Returns a field that the class itself declares, and makes it accessible. */
  public static Field openField(Class<?> type, String name) throws NoSuchFieldException {
    Field field = type.getDeclaredField(name);
    field.setAccessible(true);
    return field;
  }

  public static Object readField(Object target, String name) {
    Field field = ReflectionUtils.findField(target.getClass(), name);
    if (field == null) {
      throw new IllegalStateException(target.getClass().getName() + " has no field " + name);
    }
    ReflectionUtils.makeAccessible(field);
    return ReflectionUtils.getField(field, target);
  }
}
