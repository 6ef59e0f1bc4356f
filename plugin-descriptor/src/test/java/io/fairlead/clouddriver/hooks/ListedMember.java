package io.fairlead.clouddriver.hooks;

import java.lang.reflect.Modifier;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.objectweb.asm.Type;
import org.objectweb.asm.tree.FieldNode;
import org.objectweb.asm.tree.MethodNode;

/** A field, method or constructor in hooks.txt. */
final class ListedMember {
  private static final String ANY = "_";
  private static final String CONSTRUCTOR = "<init>";
  private static final Pattern FORMAT = Pattern.compile("(private )?(\\w+|<init>)(?:\\(([^)]*)\\))?(?:: (\\S+))?");

  final String name;
  private final String text;
  private final boolean mayBePrivate;
  private final boolean isField;
  private final List<String> parameters;
  private final String type;

  ListedMember(String text) {
    Matcher parts = FORMAT.matcher(text);
    if (!parts.matches()) {
      throw new IllegalArgumentException("hooks.txt: \"" + text + "\" is not a field or method");
    }
    this.text = text;
    mayBePrivate = parts.group(1) != null;
    name = parts.group(2);
    isField = parts.group(3) == null;
    parameters = isField || parts.group(3).isEmpty() ? List.of() : List.of(parts.group(3).split(", "));
    type = parts.group(4) == null ? ANY : parts.group(4);
  }

  /** Reports whether the plugin finds the member by its name, and not only by its types. */
  boolean hasName() {
    return !name.equals(ANY) && !name.equals(CONSTRUCTOR);
  }

  boolean existsIn(ClassFiles classes, String owner) {
    if (name.equals(CONSTRUCTOR)) {
      return classes.find(owner).orElseThrow().methods.stream().anyMatch(this::matchesMethod);
    }
    return classes.hierarchy(owner).stream().anyMatch(parent -> isField
        ? parent.fields.stream().anyMatch(this::matchesField) : parent.methods.stream().anyMatch(this::matchesMethod));
  }

  private boolean matchesField(FieldNode field) {
    return matches(name, field.name) && matchesType(type, Type.getType(field.desc));
  }

  private boolean matchesMethod(MethodNode method) {
    boolean isAccessible = mayBePrivate || Modifier.isPublic(method.access);
    Type[] actual = Type.getArgumentTypes(method.desc);
    if (!isAccessible || !name.equals(method.name) || actual.length != parameters.size()) {
      return false;
    }
    for (int i = 0; i < actual.length; i++) {
      if (!matchesType(parameters.get(i), actual[i])) {
        return false;
      }
    }
    return matchesType(type, Type.getReturnType(method.desc));
  }

  private static boolean matchesType(String expected, Type actual) {
    return matches(expected, CompiledReferences.simpleName(actual));
  }

  private static boolean matches(String expected, String actual) {
    return expected.equals(ANY) || expected.equals(actual);
  }

  @Override
  public String toString() {
    return text;
  }
}
